// A node with kubeadm's files boots without an API server too: its kubelet may have to run one, or
// the user may have to repair a manifest in it. The rest of the start waits for that.

import { deepEqual } from "../../api/equal.ts";
import type { ControlPlane } from "../../cluster/control-plane/start.ts";
import { hasUnfinishedChange } from "../../cluster/model/change.ts";
import { type ClusterFile, roleOf } from "../../cluster/model/cluster-file.ts";
import type { NodeProcesses } from "../../cluster/node/processes.ts";
import { collectStatuses } from "../../cluster/processes/status-socket.ts";
import { prepareFirstNode } from "../../cluster/steps/nodes.ts";
import type { PreparedMachine, StartupContext } from "../../cluster/steps/start.ts";
import { versionOf } from "../../components/model/features.ts";
import { backgroundComponent, type ComponentStatus } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { pollUntil, withTimeout } from "../../platform/time/wait.ts";

const STEP = "kube-apiserver";
const POLL_INTERVAL = 250;
const PROBE_TIMEOUT = 10_000;
/**
 * Milliseconds before the user is told. The kubelet needs the first to start the container that has
 * the log, and the second covers an election, or the start of a component in its container.
 */
const reportDelays = { failed: 4000, other: 60_000 };

/** The rows of etcd and the API server, in this order, that kubun does not run. */
async function absentRows(plane: ControlPlane): Promise<ComponentStatus[]> {
  const rows = await collectStatuses(plane.components, "");
  return rows.filter(({ name, absence }) => absence && (name === "etcd" || name === STEP));
}

/** Why this process cannot use the API, if it cannot. */
function apiProblem(plane: ControlPlane): Promise<string | undefined> {
  const target = { group: "", version: "v1", resource: "namespaces", name: "kube-system" };
  const request = plane.api.get(target);
  return withTimeout(request, PROBE_TIMEOUT, () => new Error("no response")).then(
    () => undefined,
    (error: Error) => `the API server cannot be used: ${error.message}`,
  );
}

const manifestSettingsOf = (cluster: ClusterFile): unknown[] => [
  versionOf(cluster),
  cluster.featureGates ?? {},
  cluster.apiServerArgs ?? [],
];

async function waitForApi({ group, progress }: StartupContext, plane: ControlPlane): Promise<void> {
  const began = performance.now();
  const stopped = new AbortController();
  group.adopt(backgroundComponent("wait for the API server", async () => stopped.abort()));
  let reported: string | undefined;
  const isUsable = async (): Promise<boolean> => {
    const problem = await apiProblem(plane);
    if (!problem) return true;
    const [row] = await absentRows(plane);
    const needsRepair = row?.absence === "failed" || row?.absence === "removed";
    const delay = needsRepair ? reportDelays.failed : reportDelays.other;
    const took = performance.now() - began;
    const note = row?.message || problem;
    if (took < delay || note === reported) return false;
    reported = note;
    progress.step({ name: STEP, state: "blocked", note, took });
    return false;
  };
  await pollUntil(isUsable, { interval: POLL_INTERVAL, signal: stopped.signal });
}

export async function waitForStaticPods(
  context: StartupContext,
  machine: PreparedMachine,
  plane: ControlPlane,
): Promise<NodeProcesses | undefined> {
  const { dir, cluster, previous, progress } = context;
  // A new cluster has nothing to repair, and registers its Node before the kubelet starts.
  const isNew = previous.server === undefined && !previous.restoredFrom;
  if (isNew || !(await apiProblem(plane))) return undefined;
  const [row] = await absentRows(plane);
  // A start that fails goes back to the earlier settings.
  if (
    row?.absence === "failed" &&
    (hasUnfinishedChange(dir) ||
      !deepEqual(manifestSettingsOf(previous), manifestSettingsOf(cluster)))
  )
    throw new Error(row.message);
  // The node of a machine that has joined takes its settings from the API.
  const canStart = machine.nodeIp !== undefined && roleOf(cluster) === "first";
  const node = canStart ? prepareFirstNode(context, machine, plane) : undefined;
  node
    ?.startProcesses()
    .catch((error: unknown) =>
      logger("kubun").error("Failed to start the node without an API server", error),
    );
  await progress.run(STEP, () => waitForApi(context, plane));
  return node;
}
