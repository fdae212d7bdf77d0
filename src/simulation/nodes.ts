// Creates and deletes the nodes simulated-0, simulated-1, and so on.

import type * as core from "../api/gen/core/v1.ts";
import { SKIP_WEBHOOKS_ANNOTATION, simulationAnnotationKey } from "../api/rules/simulated.ts";
import { FAKE_NODE_ANNOTATION } from "../api/rules/well-known.ts";
import { ignoreNotFound, isAlreadyExists } from "../api/status.ts";
import type { KubernetesVersion } from "../api/version.ts";
import { nodes } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { LENIENT } from "./kubelet/behavior.ts";
import { inParallel } from "./parallel.ts";
import { nodeStatus } from "./stage/node-defaults.ts";

const PREFIX = "simulated-";
/** Pod CIDRs are /24s of the reserved 240.0.0.0/4, which leaves the cluster CIDR to real nodes. */
const FIRST_NETWORK = 248 << 16;

export interface NodeTemplate {
  /** The version that the node's kubelet reports. */
  version: KubernetesVersion;
  /** "cpu=32,memory=256Gi" */
  capacity: string;
  zones: number;
  /** "key=value:effect" */
  taints: readonly string[];
  /** If undefined, new nodes are strict, and existing ones stay as they are. */
  isStrict: boolean | undefined;
  /** If undefined, new nodes skip none, and existing ones stay as they are. */
  skipsWebhooks?: boolean | undefined;
  /** Returns the InternalIP of the next node, if nodes get one. */
  nextAddress(): string | undefined;
}

function parseTaint(text: string): core.Taint {
  const [, key = "", value, effect = ""] = /^([^=:]+)(?:=([^:]*))?:(\w+)$/.exec(text) ?? [];
  if (!["NoSchedule", "PreferNoSchedule", "NoExecute"].includes(effect))
    throw new Error(
      `taint ${JSON.stringify(text)}: must be KEY=VALUE:EFFECT or KEY:EFFECT, with NoSchedule, PreferNoSchedule or NoExecute`,
    );
  return { key, ...(value ? { value } : {}), effect: effect as core.Taint["effect"] };
}

/** The annotations that the template decides. Those with null must be absent. */
function decidedAnnotations({ isStrict, skipsWebhooks }: NodeTemplate): [string, string | null][] {
  const decided: [string, string | null][] = [];
  if (isStrict !== undefined)
    decided.push([simulationAnnotationKey("simulate"), isStrict ? null : LENIENT]);
  if (skipsWebhooks !== undefined)
    decided.push([SKIP_WEBHOOKS_ANNOTATION, skipsWebhooks ? "true" : null]);
  return decided;
}

function newNode(index: number, template: NodeTemplate, now: string): core.Node {
  const { capacity, zones, taints, version } = template;
  const name = `${PREFIX}${index}`;
  const network = FIRST_NETWORK + index;
  const podCIDR = `${network >>> 16}.${(network >>> 8) & 255}.${network & 255}.0/24`;
  const amounts = Object.fromEntries(
    capacity.split(",").map((part) => part.split("=") as [string, string]),
  );
  const labels: Record<string, string> = {
    "beta.kubernetes.io/arch": "amd64",
    "beta.kubernetes.io/os": "linux",
    "kubernetes.io/arch": "amd64",
    "kubernetes.io/hostname": name,
    "kubernetes.io/os": "linux",
    type: "kwok",
    ...(zones > 0
      ? {
          "topology.kubernetes.io/region": "simulated",
          "topology.kubernetes.io/zone": `zone-${index % zones}`,
        }
      : {}),
  };
  const annotations = {
    [FAKE_NODE_ANNOTATION]: "fake",
    "node.alpha.kubernetes.io/ttl": "0",
    ...Object.fromEntries(decidedAnnotations(template).filter(([, value]) => value !== null)),
  };
  const node: core.Node = {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, labels, annotations },
    spec: {
      podCIDR,
      podCIDRs: [podCIDR],
      ...(taints.length > 0 ? { taints: taints.map(parseTaint) } : {}),
    },
    status: { capacity: amounts, allocatable: amounts } as core.NodeStatus,
  };
  return { ...node, status: nodeStatus(node, now, template.nextAddress(), version) };
}

const isCreatedNode = ({ metadata }: core.Node): boolean =>
  metadata.annotations?.[FAKE_NODE_ANNOTATION] !== undefined &&
  /^simulated-\d+$/.test(metadata.name!);

/** Gives the existing nodes the taint, and no InternalIP, as new ones have beside real nodes. */
export async function setNodesApart(api: ApiTransport, taintText: string): Promise<void> {
  const taint = parseTaint(taintText);
  const { items } = await api.list<core.Node>(nodes);
  await inParallel(items.filter(isCreatedNode), async ({ metadata, spec, status }) => {
    const target = { ...nodes, name: metadata.name! };
    const taints = spec?.taints ?? [];
    if (!taints.some(({ key }) => key === taint.key))
      await api.patch(target, "merge", { spec: { taints: [...taints, taint] } });
    const addresses = status?.addresses?.filter(({ type }) => type !== "InternalIP");
    await api.patch({ ...target, subresource: "status" }, "merge", { status: { addresses } });
  });
}

/**
 * Creates and deletes simulated nodes until there are `count`.
 * @param created how many an earlier start has created. Those of them that were deleted stay away.
 */
export async function ensureNodes(
  api: ApiTransport,
  existingNodes: Iterable<core.Node>,
  count: number,
  template: NodeTemplate,
  now: string,
  created = 0,
): Promise<void> {
  const existingIndexes = new Set<number>();
  const surplus: string[] = [];
  const outdated: string[] = [];
  const decided = decidedAnnotations(template);
  for (const node of existingNodes) {
    if (!isCreatedNode(node)) continue;
    const name = node.metadata.name!;
    const index = Number(name.slice(PREFIX.length));
    if (index < count) existingIndexes.add(index);
    else surplus.push(name);
    const differs = decided.some(
      ([key, value]) => (node.metadata.annotations?.[key] ?? null) !== value,
    );
    if (index < count && differs) outdated.push(name);
  }
  const missing = Array.from({ length: count }, (_, i) => i).filter(
    (i) => i >= created && !existingIndexes.has(i),
  );
  await inParallel(missing, async (i) => {
    await api.create(nodes, newNode(i, template, now)).catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
    });
  });
  const annotations = Object.fromEntries(decided);
  await inParallel(outdated, async (name) => {
    await api.patch({ ...nodes, name }, "merge", { metadata: { annotations } });
  });
  await inParallel(surplus, async (name) => {
    await api.delete({ ...nodes, name }).catch(ignoreNotFound);
  });
}
