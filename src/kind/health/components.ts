// Completes the rows of a kind cluster, whose components run only if their pods do.
import { isReady } from "../../api/rules/conditions.ts";
import { causesOf } from "../../client/causes.ts";
import { daemonSets, deployments, pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { find, fromCache, type Observed, PROBE_TIMEOUT } from "../../cluster/health/probes.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { nodeName } from "../../cluster/model/node-layout.ts";
import type { ComponentStatus } from "../../platform/component.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { SYSTEM_NAMESPACE } from "../kubeadm/images.ts";
import { type SystemWorkload, systemWorkloads, WORKLOADS_STEP } from "../kubeadm/workloads.ts";
import { absentRows, type Workload } from "./workloads.ts";

/** The causes need etcd, which may be down. */
async function withCauses(
  rows: ComponentStatus[],
  causes: Promise<string[]>,
): Promise<ComponentStatus[]> {
  const found = await waitAtMost(causes, PROBE_TIMEOUT).catch(() => undefined);
  if (!found?.length) return rows;
  const text = found.join("; ");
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
  const kind = target.resource === daemonSets.resource ? daemonSets : deployments;
  return withCauses(rows, causesOf(api, kind, live, Date.now()));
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
  return pod ? withCauses(rows, causesOf(api, pods, pod, Date.now())) : rows;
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
