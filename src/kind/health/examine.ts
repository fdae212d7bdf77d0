// The checks of `status` for components that run as pods.

import type * as core from "../../api/gen/core/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { sentenceOf, withDistinctCauses } from "../../api/rules/explain/explanation.ts";
import { labelMatcher } from "../../api/rules/label-matcher.ts";
import { titleOf } from "../../api/rules/references/objects.ts";
import { explainCluster } from "../../client/explain.ts";
import { builtin, daemonSets } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import {
  dnsProblems,
  type examineComponents,
  find,
  fromCache,
  type Observed,
  PROBE_TIMEOUT,
  permissionProblems,
} from "../../cluster/health/probes.ts";
import { disabledControllerProblems } from "../../cluster/health/settings.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { nodeName } from "../../cluster/model/node-layout.ts";
import { type Problem, problem } from "../../cluster/model/problems.ts";
import { versionOf } from "../../components/model/features.ts";
import type { ComponentStatus } from "../../platform/component.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import {
  argumentsOf,
  BUILT_IN_ANNOTATION,
  builtInComponentOf,
  imageOf,
  SYSTEM_NAMESPACE,
} from "../kubeadm/images.ts";
import { type SystemWorkload, systemWorkloads, WORKLOADS_STEP } from "../kubeadm/workloads.ts";
import { absentRows, type Workload } from "./workloads.ts";

/**
 * Milliseconds in which a new workload needs no explanation. `up` polls meanwhile, and the
 * lists of each search for causes would slow down the pods that it waits for.
 */
const USUAL_START_TIME = 5000;

/** The causes need etcd, which may be down. */
async function withCauses(
  rows: ComponentStatus[],
  api: ApiTransport,
  subject: KubeObject,
): Promise<ComponentStatus[]> {
  const reading = explainCluster(api, { namespace: SYSTEM_NAMESPACE, subject, withLogs: false });
  const found = await waitAtMost(reading, PROBE_TIMEOUT).catch(() => undefined);
  const text = withDistinctCauses(found ?? [])
    .flatMap(({ object, facts }) => facts.map((fact) => `${titleOf(object)}: ${sentenceOf(fact)}`))
    .join("; ");
  if (!text) return rows;
  return rows.map((row) => (row.healthy ? row : { ...row, message: `${row.message}: ${text}` }));
}

async function workloadRows(
  api: ApiTransport,
  cluster: ClusterFile,
  workload: SystemWorkload,
  observed: Observed,
): Promise<ComponentStatus[]> {
  const { target } = workload;
  // A workload that was just created may not be in the cache yet.
  const live =
    (await find<Workload>(api, target, fromCache)) ??
    (await waitAtMost(find<Workload>(api, target), PROBE_TIMEOUT));
  // The real kind installs kindnet itself, in a cluster whose spec has no network.
  if (!live && !workload.isConfigured(cluster)) return [];
  const rows = absentRows(workload, live, observed);
  const setup = observed.components.find(({ name }) => name === WORKLOADS_STEP);
  if (!live && setup)
    return rows.map((row) => ({
      ...row,
      healthy: false,
      absence: "missing",
      message: setup.message,
    }));
  if (!live || rows.every(({ healthy }) => healthy)) return rows;
  if (Date.now() - Date.parse(live.metadata.creationTimestamp!) < USUAL_START_TIME) return rows;
  const kind = target.resource === daemonSets.resource ? "DaemonSet" : "Deployment";
  return withCauses(rows, api, { ...live, apiVersion: "apps/v1", kind });
}

function staticPodOf(
  cluster: ClusterFile,
  row: ComponentStatus,
  { pods }: Observed,
): Observed["pods"][number] | undefined {
  const name = `${row.name}-${nodeName(cluster, 0)}`;
  return pods.find(
    ({ metadata }) => metadata.namespace === SYSTEM_NAMESPACE && metadata.name === name,
  );
}

/** A built-in component follows its manifest, even if the kubelet has rejected the pod. */
function withRejection(
  cluster: ClusterFile,
  row: ComponentStatus,
  observed: Observed,
): ComponentStatus {
  const status = staticPodOf(cluster, row, observed)?.status;
  if (!row.healthy || status?.phase !== "Failed") return row;
  const detail = `${row.name} runs although its static pod has failed: ${status.message}`;
  return { ...row, findings: [...(row.findings ?? []), { code: "EditIgnored", detail }] };
}

/** Only its pod shows whether another image of a control plane component works. */
async function replacedRows(
  api: ApiTransport,
  cluster: ClusterFile,
  row: ComponentStatus,
  observed: Observed,
): Promise<ComponentStatus[]> {
  const pod = staticPodOf(cluster, row, observed);
  if (pod && isReady(pod)) return [row];
  const rows = [{ ...row, healthy: false, message: "its static pod is not ready" }];
  return pod ? withCauses(rows, api, { ...pod, apiVersion: "v1", kind: "Pod" }) : rows;
}

/** Returns the rows of all components that should run. */
export async function kindComponents(
  api: ApiTransport,
  cluster: ClusterFile,
  observed: Observed,
): Promise<ComponentStatus[]> {
  const rows = await Promise.all([
    ...observed.components.map((row) =>
      row.absence === "replaced"
        ? replacedRows(api, cluster, row, observed)
        : [withRejection(cluster, row, observed)],
    ),
    ...systemWorkloads.map((workload) => workloadRows(api, cluster, workload, observed)),
  ]);
  return rows.flat();
}

const DNS_PORT = 53;
const RECREATE_DNS = "create the Service kube-dns in kube-system again, with the same cluster IP";

/** Whether the rule could let a pod of another namespace send a query. */
function mayAdmitQueries({ from = [], ports = [] }: networking.NetworkPolicyIngressRule): boolean {
  const isDnsPort = ({ protocol, port, endPort }: networking.NetworkPolicyPort): boolean =>
    protocol === "UDP" &&
    (typeof port !== "number" || (port <= DNS_PORT && DNS_PORT <= (endPort ?? port)));
  return (
    (from.length === 0 || from.some((peer) => peer.namespaceSelector || peer.ipBlock)) &&
    (ports.length === 0 || ports.some(isDnsPort))
  );
}

/** A query from the node cannot show this, because policies always admit a pod's own node. */
async function dnsPolicyProblems(
  api: ApiTransport,
  { network, proxyMode }: ClusterFile,
  { pods, components }: Observed,
): Promise<Problem[]> {
  const dns = pods.find((pod) =>
    pod.spec.containers.some((each) => builtInComponentOf(pod, each) === "coredns"),
  );
  const isEnforced =
    !proxyMode &&
    components.some(({ name, absence }) => /^(felix|kindnet)$/.test(name) && !absence);
  // Calico's own policies can allow what these deny.
  if (!dns || !isEnforced || network?.name === "calico") return [];
  const target = { ...builtin("networking.k8s.io/v1/NetworkPolicy"), namespace: SYSTEM_NAMESPACE };
  const { items } = await api.list<networking.NetworkPolicy>(target, fromCache);
  const isolating = items.filter(
    ({ spec }) =>
      spec?.policyTypes?.includes("Ingress") &&
      labelMatcher(spec.podSelector ?? {})(dns.metadata.labels),
  );
  if (!isolating[0] || isolating.some(({ spec }) => spec?.ingress?.some(mayAdmitQueries)))
    return [];
  const policy = `NetworkPolicy ${SYSTEM_NAMESPACE}/${isolating[0].metadata.name}`;
  return [problem("ComponentUnhealthy", "kube-dns", `${policy} keeps the pods' queries from it`)];
}

const managerArguments = (pod: core.Pod): string[] =>
  pod.spec.containers
    .filter((each) => builtInComponentOf(pod, each) === "kube-controller-manager")
    .flatMap(argumentsOf);

/** A search and replace of the tag also changes the annotation, so the component stays built in. */
const ignoredImageProblems = (cluster: ClusterFile, pod: core.Pod): Problem[] =>
  pod.spec.containers.flatMap((container) => {
    const component = builtInComponentOf(pod, container);
    const actual = component && imageOf(component, versionOf(cluster));
    if (!actual || actual === container.image) return [];
    const edit = `the version of the image ${container.image} is ignored: the built-in ${component} runs, in place of ${actual}`;
    const remedy = `to run that image, remove the pod's annotation ${BUILT_IN_ANNOTATION}; or undo the edit`;
    return { ...problem("EditIgnored", "", edit), remedy };
  });

export const examinePods: typeof examineComponents = async (api, cluster, observed) => {
  const components =
    cluster.runtime === "none" ? observed.components : await kindComponents(api, cluster, observed);
  const problems = await Promise.all([
    disabledControllerProblems(observed.pods.flatMap(managerArguments)),
    observed.pods.flatMap((pod) => ignoredImageProblems(cluster, pod)),
    dnsPolicyProblems(api, cluster, { ...observed, components }),
    permissionProblems(api, { usesServiceAccounts: true }),
    dnsProblems(api, cluster, components, RECREATE_DNS),
  ]);
  return { components, problems: problems.flat() };
};
