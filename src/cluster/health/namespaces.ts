import { isProcessAlive } from "../../platform/process.ts";
import { type ClusterFile, namespacesOf } from "../model/cluster-file.ts";
import { isRunning } from "../model/data-dir.ts";
import { type Problem, problem } from "../model/problems.ts";

/**
 * Without the holder of its namespaces, a cluster still serves, but commands cannot enter it and
 * its network helpers are not restarted.
 */
export function namespaceProblems(cluster: ClusterFile): Problem[] {
  const { holder } = namespacesOf(cluster);
  return holder && isRunning(cluster) && !isProcessAlive(holder)
    ? [problem("NamespacesLost", String(holder.pid))]
    : [];
}
