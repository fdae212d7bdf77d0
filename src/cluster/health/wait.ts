// Waits, at the end of `up`, until `status` would call the cluster ready.
import { setTimeout as delay } from "node:timers/promises";
import type { ClusterFile } from "../model/cluster-file.ts";
import { isRunning } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { nodeNames } from "../model/node-layout.ts";
import { isError, type Problem } from "../model/problems.ts";
import { fetchHealth } from "../processes/status-socket.ts";
import { isSupervised } from "../processes/supervisor.ts";
import { routingProblems } from "./conflicts.ts";
import { failuresAmong } from "./failures.ts";
import { versionProblems } from "./version.ts";

/**
 * Milliseconds. Only system pods start after the steps of `up`. Other errors rarely pass, but one
 * that would fail the command gets the time to.
 */
const timeouts = { missing: 60_000, failure: 15_000, other: 2000 };
const MIN_INTERVAL = 50;

const warningsOfStart: ReadonlySet<string> = new Set([
  "FirewallConflict",
  "PortBlocked",
  "VolumeWaiting",
  "VolumeSetAside",
]);

export interface Verdict {
  /** Empty if the cluster is ready. */
  errors: Problem[];
  /** The errors that do not wait for the user's next step. */
  failures: Problem[];
  /** Those of `warningsOfStart`, of routing, and of what still runs another kubun version. */
  warnings: Problem[];
  /**
   * Whether a part of the cluster itself has not started. Other errors, such as a machine that is
   * off, can be a normal stage of bringing a cluster up.
   */
  isIncomplete: boolean;
}

export const failsStart = ({ isIncomplete, failures }: Verdict): boolean =>
  isIncomplete || failures.length > 0;

export async function fetchVerdict(
  cluster: ClusterFile,
): Promise<Verdict & { hasFailed: boolean }> {
  const [{ components, problems }, routing] = await Promise.all([
    fetchHealth(cluster),
    routingProblems(cluster),
  ]);
  const errors = problems.filter(isError);
  const hasFailed = components.some(({ absence }) => absence === "failed");
  const { hasAddonPods } = await distributionOf(cluster);
  const isIncomplete =
    hasFailed ||
    components.some(({ absence }) => absence === "missing") ||
    errors.some(({ code }) => code === "NotResponding" || (code === "DnsFailing" && hasAddonPods));
  const warnings = [
    ...versionProblems(cluster, components),
    ...routing,
    ...problems.filter(({ code }) => warningsOfStart.has(code)),
  ];
  const failures = failuresAmong(errors, nodeNames(cluster));
  return { errors, failures, warnings, isIncomplete, hasFailed };
}

/** @param timeout milliseconds to wait for errors other than a missing component */
export async function waitUntilHealthy(
  cluster: ClusterFile,
  timeout: number = timeouts.other,
): Promise<Verdict> {
  // Its user installs the pod network after `up`, which says so.
  if (cluster.network?.name === "none")
    return { ...(await fetchVerdict(cluster)), errors: [], failures: [], isIncomplete: false };
  const began = performance.now();
  let settledSince: number | undefined;
  for (;;) {
    const verdict = await fetchVerdict(cluster);
    const isSilent = verdict.errors.some(({ code }) => code === "NotResponding");
    if (isSilent && !isRunning(cluster) && !isSupervised(cluster)) return verdict;
    const now = performance.now();
    settledSince = verdict.isIncomplete && !verdict.hasFailed ? undefined : (settledSince ?? now);
    // A worker's pods run on the data from before a restore until the backup's has arrived.
    const awaitsVolumes =
      verdict.errors.length === 0 && verdict.warnings.some(({ code }) => code === "VolumeWaiting");
    const mayPass = awaitsVolumes || (verdict.failures.length > 0 && !verdict.hasFailed);
    const grace = mayPass ? Math.max(timeout, timeouts.failure) : timeout;
    const deadline = settledSince ? settledSince + grace : began + timeouts.missing;
    if ((verdict.errors.length === 0 && !awaitsVolumes) || now > deadline) return verdict;
    await delay(MIN_INTERVAL + (now - began) / 20);
  }
}
