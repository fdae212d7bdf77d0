// Undoes what a cluster did to the machine. Works from what is on disk and in
// the kernel, so that it makes no difference whether kubun still runs, crashed,
// or had only half started; a second call finds nothing to do.

import { finishStop } from "./machine/finish-stop.ts";
import { clearFaults } from "./machine/hosts/hosts.ts";
import { hasOutdatedNamespaces } from "./model/cluster-file.ts";
import type { DataDir } from "./model/data-dir.ts";
import { nodeHomes } from "./model/node-layout.ts";
import { isRoot } from "./model/user.ts";
import type { PodStopOptions } from "./node/stop-pods.ts";
import { terminateGroup } from "./processes/process-group.ts";
import { terminateMainProcess } from "./processes/supervisor.ts";
import { providerOf } from "./providers/choose.ts";

/**
 * Stops the cluster and removes its resources from the machine. Returns false if `dir` has no
 * cluster.
 */
export async function takeDown(dir: DataDir, options: PodStopOptions = {}): Promise<boolean> {
  const cluster = dir.readActive();
  if (!cluster) return false;
  if (cluster.hasSeparateComponents)
    await (await import("./local/processes.ts")).stopParts({ dir, cluster });
  const provider = providerOf(cluster);
  if (await provider.access.delegateDown(dir, cluster, options)) return true;
  await terminateMainProcess(dir, cluster);
  await Promise.all([
    terminateGroup(dir, "addon"),
    terminateGroup(dir, "balancer"),
    terminateGroup(dir, "node"),
  ]);
  if (isRoot()) {
    // Pods may need the network to shut down gracefully.
    if (!hasOutdatedNamespaces(cluster)) await clearFaults(cluster);
    await terminateGroup(dir, "control-plane");
    await provider.tearDown(dir, cluster, nodeHomes(dir, cluster), options);
  }
  await finishStop(dir, cluster);
  return true;
}
