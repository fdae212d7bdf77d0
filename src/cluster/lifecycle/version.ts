import { UsageError } from "../../api/options/usage-error.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { versionOf } from "../../components/model/features.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { isResponding } from "../main-process.ts";
import { changingProcessOf } from "../model/change.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { alreadyStartingError, type DataDir, isRunning } from "../model/data-dir.ts";
import { isStarting } from "../model/transitions.ts";
import { checkUpgrade, type PeerVersions, versionToFollow } from "../model/upgrade.ts";
import { isRestarting, isSupervised } from "../processes/supervisor.ts";

/** Milliseconds. It covers a change that times out, and its undoing. */
const CHANGE_WAIT = 240_000;

export async function fetchPeerVersions(dir: DataDir, cluster: ClusterFile): Promise<PeerVersions> {
  if (!readMembership(dir)) return new Map();
  const { versions, unresponsive } = await (
    await import("../control-plane/machines/peer-versions.ts")
  ).peerVersions(dir, cluster);
  for (const server of unresponsive)
    process.stderr.write(
      `the API server at ${server} did not report its Kubernetes version; once it responds, restart kubun on the machine that has the older one, if they differ\n`,
    );
  return versions;
}

/**
 * Whether the main process is running and responds. If it is stopping, as after `kill PID`, waits
 * for its exit and returns false.
 */
export const isRunningAndResponsive = async (cluster: ClusterFile): Promise<boolean> =>
  isRunning(cluster) && !isRestarting(cluster) && (await isResponding(cluster));

/**
 * Reads cluster.json after waiting for a start in progress, such as that of a killed command. The
 * spec is saved only when a start ends.
 */
export async function readAfterStart(dir: DataDir): Promise<ClusterFile | undefined> {
  const first = dir.read();
  if (first && changingProcessOf(first)) {
    process.stdout.write("waiting for a change of the settings that is in progress\n");
    const isOver = await pollUntil(() => !changingProcessOf(first), {
      interval: 20,
      timeout: CHANGE_WAIT,
    });
    if (!isOver) throw new UsageError(alreadyStartingError(dir).message);
  }
  const cluster = dir.read();
  if (!isRunning(cluster)) return cluster;
  if (isStarting(cluster)) await isRunningAndResponsive(cluster);
  return dir.read();
}

/**
 * The version that an existing cluster is upgraded to by this start, if any: the one asked for, or
 * that of the cluster's other control plane machines. Throws a UsageError for an upgrade that is
 * not possible.
 */
export async function upgradeTargetVersion(
  dir: DataDir,
  stored: ClusterFile,
  requested: KubernetesVersion | undefined,
): Promise<KubernetesVersion | undefined> {
  const currentVersion = versionOf(stored);
  if (requested === currentVersion) return undefined;
  if (!requested)
    return !readMembership(dir) || (await isRunningAndResponsive(stored))
      ? undefined
      : versionToFollow(currentVersion, await fetchPeerVersions(dir, stored));
  checkUpgrade(currentVersion, requested, await fetchPeerVersions(dir, stored));
  if (!isSupervised(stored) && (await isRunningAndResponsive(stored)))
    throw new SpecError(
      `{kubernetesVersion} ${requested}: the cluster runs in the foreground or as a service: for a service, pass the flag to 'kubun install'; otherwise run 'kill ${stored.pid}' first, which leaves pods running`,
    );
  return requested;
}
