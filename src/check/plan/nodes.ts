// Assumes the nodes that pending pods ask for, as a cluster autoscaler would add them.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition } from "../../api/rules/conditions.ts";
import { matchesNodeSelectorAndAffinity } from "../../api/rules/node-affinity.ts";
import { pvcNamesOf } from "../../api/rules/pod-references.ts";
import { podRequests, resourceAmount } from "../../api/rules/resources.ts";
import { simulationAnnotationKey } from "../../api/rules/simulated.ts";
import { FAKE_NODE_ANNOTATION, ZONE_LABEL } from "../../api/rules/well-known.ts";
import { podTemplateOf } from "../model/manifest.ts";
import type { ClusterState } from "../model/state.ts";

const HOSTNAME_LABEL = "kubernetes.io/hostname";
const ZONES = 3;
const PODS_PER_NODE = 110;

type Labels = Record<string, string>;

/** A node to create, or the labels and the capacity to merge into an existing one. */
export interface NodeChange {
  readonly node: core.Node;
  readonly isNew: boolean;
  readonly note: string;
}

/** Makes the simulation run this node's pods, and refuse those that a kubelet would. */
export const asStrictNode = <T extends KubeObject>(node: T): T => ({
  ...node,
  metadata: {
    ...node.metadata,
    annotations: {
      ...node.metadata.annotations,
      [FAKE_NODE_ANNOTATION]: "fake",
      [simulationAnnotationKey("simulate")]: "strict",
    },
  },
});

function valueFor({ operator, values = [] }: core.NodeSelectorRequirement): string | undefined {
  if (operator === "In") return values[0];
  if (operator === "Gt") return String(Number(values[0]) + 1);
  if (operator === "Lt") return String(Number(values[0]) - 1);
  return operator === "Exists" ? "" : undefined;
}

function labelsFor(selector: core.NodeSelector | undefined): Labels {
  const term = selector?.nodeSelectorTerms[0];
  const requirements = [...(term?.matchExpressions ?? []), ...(term?.matchFields ?? [])];
  return Object.fromEntries(
    requirements.flatMap((requirement) => {
      const value = valueFor(requirement);
      const key = requirement.key === "metadata.name" ? HOSTNAME_LABEL : requirement.key;
      return value === undefined ? [] : [[key, value]];
    }),
  );
}

const selectedLabels = ({ affinity, nodeSelector, nodeName }: core.PodSpec): Labels => ({
  ...labelsFor(affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution),
  ...nodeSelector,
  ...(nodeName && { [HOSTNAME_LABEL]: nodeName }),
});

const antiAffinityKeys = ({ affinity }: core.PodSpec): string[] =>
  (affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []).map(
    ({ topologyKey }) => topologyKey,
  );

const topologyKeys = (spec: core.PodSpec): string[] => [
  ...antiAffinityKeys(spec),
  ...(spec.affinity?.podAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? []).map(
    ({ topologyKey }) => topologyKey,
  ),
  ...(spec.topologySpreadConstraints ?? []).map(({ topologyKey }) => topologyKey),
];

const schedulingMessage = (pod: core.Pod): string => condition(pod, "PodScheduled")?.message ?? "";

const quantityOf = (resource: string, amount: number): string =>
  resource === "cpu" ? `${amount}m` : BigInt(Math.ceil(amount)).toString();

/** The pods that have no node, and the templates of the DaemonSets that select none. */
function homelessPods({ pods, daemonSets, nodes }: ClusterState): core.Pod[] {
  const names = new Set(nodes.map(({ metadata }) => metadata.name));
  const isHomeless = (pod: core.Pod): boolean =>
    pod.spec.nodeName
      ? !names.has(pod.spec.nodeName)
      : condition(pod, "PodScheduled")?.reason === "Unschedulable";
  const templates = daemonSets
    .filter(({ status }) => status?.desiredNumberScheduled === 0)
    .map((set) => ({ metadata: { uid: set.metadata.uid }, spec: podTemplateOf(set)!.spec }));
  return [...pods.filter(isHomeless), ...templates];
}

/** Remembers what it tried for each pod, so that one that no node can take ends the search. */
export class NodePlanner {
  readonly #tried = new Set<string>();

  /** Returns nothing once more nodes would not help. */
  plan(state: ClusterState): NodeChange[] {
    const pods = homelessPods(state);
    if (pods.length === 0) return [];
    const labels = this.#topologyLabels(pods, state.nodes);
    if (labels.length > 0) return labels;
    const capacity = this.#capacity(pods, state.nodes);
    return capacity.length > 0 ? capacity : this.#newNodes(pods, state);
  }

  #isFirstTry(what: string): boolean {
    const isFirst = !this.#tried.has(what);
    this.#tried.add(what);
    return isFirst;
  }

  #topologyLabels(pods: readonly core.Pod[], nodes: readonly core.Node[]): NodeChange[] {
    const keys = [...new Set(pods.flatMap(({ spec }) => topologyKeys(spec)))].filter(
      (key) => !nodes.some(({ metadata }) => metadata.labels?.[key]) && this.#isFirstTry(key),
    );
    return keys.flatMap((key) =>
      nodes.map(({ metadata: { name } }, index) => ({
        node: { metadata: { name, labels: { [key]: `assumed-${index}` } }, spec: {} },
        isNew: false,
        note: `nodes are assumed to have the label ${key}`,
      })),
    );
  }

  #capacity(pods: readonly core.Pod[], nodes: readonly core.Node[]): NodeChange[] {
    const needed = new Map<string, number>();
    for (const pod of pods) {
      const lacking = schedulingMessage(pod).matchAll(/Insufficient (\S+?)[,.](?: |$)/g);
      for (const [, resource = ""] of lacking) {
        if (!this.#isFirstTry(`${pod.metadata.uid}/${resource}/${nodes.length}`)) continue;
        const amount = podRequests(pod.spec).get(resource) ?? 0;
        needed.set(resource, (needed.get(resource) ?? 0) + amount);
      }
    }
    return [...needed].flatMap(([resource, amount]) =>
      nodes.map(({ metadata: { name }, status }) => {
        const present = resourceAmount(resource, status?.allocatable?.[resource] ?? 0);
        const capacity = { [resource]: quantityOf(resource, present + amount) };
        return {
          node: { metadata: { name }, spec: {}, status: { capacity, allocatable: capacity } },
          isNew: false,
          note: `nodes are assumed to have enough ${resource}`,
        };
      }),
    );
  }

  #newNodes(pods: readonly core.Pod[], state: ClusterState): NodeChange[] {
    const volumes = new Map(
      state.volumes.map((volume) => {
        const { namespace, name } = volume.spec.claimRef ?? {};
        return [`${namespace}/${name}`, volume];
      }),
    );
    const labelsOf = (pod: core.Pod): Labels => {
      const ofVolumes = [...pvcNamesOf(pod)].map((claim) =>
        labelsFor(volumes.get(`${pod.metadata.namespace}/${claim}`)?.spec.nodeAffinity?.required),
      );
      return Object.assign({}, ...ofVolumes, selectedLabels(pod.spec));
    };
    const nodes = [...state.nodes];
    const changes: NodeChange[] = [];
    for (const group of Map.groupBy(pods, (pod) => JSON.stringify(labelsOf(pod))).values()) {
      const pod = group[0]!;
      const labels = labelsOf(pod);
      if (nodes.some(({ metadata }) => metadata.name === labels[HOSTNAME_LABEL])) continue;
      // If the same pods are still pending, the node that was added for them did not help.
      if (!this.#isFirstTry(group.map(({ metadata }) => metadata.uid).join())) continue;
      const isSelected = state.nodes.some((node) => matchesNodeSelectorAndAffinity(pod.spec, node));
      const selector = Object.entries(selectedLabels(pod.spec)).map((label) => label.join("="));
      const note =
        (isSelected && !pod.spec.nodeName) || selector.length === 0
          ? (rolloutNote(pod, state) ?? "the cluster is assumed to have more than three nodes")
          : `a node with ${selector.join(", ")} is assumed to exist`;
      const count = labels[HOSTNAME_LABEL] ? 1 : Math.ceil(group.length / PODS_PER_NODE);
      for (let i = 0; i < count; i++) {
        const node = newNode(pod.spec, labels, nodes);
        nodes.push(node);
        changes.push({ node, isNew: true, note });
      }
    }
    return changes;
  }
}

/** Explains the node for a new pod of a Deployment that keeps its old pods until that is ready. */
function rolloutNote(pod: core.Pod, { replicaSets, nodes }: ClusterState): string | undefined {
  const ownerOf = (object: KubeObject | undefined) => object?.metadata.ownerReferences?.[0];
  const own = replicaSets.find(({ metadata }) => metadata.uid === ownerOf(pod)?.uid);
  const deployment = ownerOf(own);
  const hasOldPods = replicaSets.some(
    (set) => set !== own && ownerOf(set)?.uid === deployment?.uid && set.status?.replicas,
  );
  if (!deployment || !hasOldPods) return undefined;
  const reason = /available: (.*?)\.(?: |$)/.exec(schedulingMessage(pod))?.[1];
  return `one more node is assumed, because the rollout of Deployment ${deployment.name} hangs on ${nodes.length}: maxUnavailable lets no old pod stop, and for a new one, ${reason}`;
}

function newNode(spec: core.PodSpec, wanted: Labels, nodes: readonly core.Node[]): core.Node {
  const model = nodes[0]!;
  const name = wanted[HOSTNAME_LABEL] ?? `assumed-${nodes.length}`;
  const labels: Labels = {
    ...model.metadata.labels,
    [ZONE_LABEL]: `zone-${nodes.length % ZONES}`,
    ...Object.fromEntries(antiAffinityKeys(spec).map((key) => [key, `assumed-${nodes.length}`])),
    [HOSTNAME_LABEL]: name,
    ...wanted,
  };
  const { capacity, allocatable } = model.status ?? {};
  return asStrictNode({
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, labels },
    spec: {},
    status: { capacity, allocatable },
  });
}
