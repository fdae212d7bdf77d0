import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { NodeHome } from "../model/node-layout.ts";
import { removeContainers } from "./remove-containers.ts";
import { type PodStopOptions, stopPods } from "./stop-pods.ts";

/**
 * Stops the pods of nodes whose processes have exited, and then kills what is left of their
 * containers.
 */
export async function stopNodes(
  dir: DataDir,
  cluster: ClusterFile,
  homes: readonly NodeHome[],
  options: PodStopOptions = {},
): Promise<void> {
  if (cluster.isolateNodes)
    return (await import("./isolated-hosts.ts")).shutDownNodes(dir, cluster, homes, options);
  await stopPods(homes, cluster, options);
  for (const home of homes) await removeContainers(home, cluster);
}
