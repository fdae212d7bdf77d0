// Checks the files of a kind cluster's nodes from outside. The nodes need not run.
import { UsageError } from "../api/options/usage-error.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { type DataDir, isRunning } from "../cluster/model/data-dir.ts";
import { startRemedy } from "../cluster/model/remedy.ts";
import { staticPodProblems } from "./control-plane/check-manifests.ts";
import { kubeletFileProblems } from "./node/check-kubelet-files.ts";

/** @throws UsageError for each file with which a built-in component would not start */
export async function checkNodeFiles(dir: DataDir, cluster: ClusterFile): Promise<void> {
  if (!cluster.isolateNodes) return;
  const problems = [
    ...(await staticPodProblems(dir, cluster)),
    ...(await kubeletFileProblems(dir, cluster)),
  ];
  if (problems.length === 0) return;
  if (!isRunning(cluster))
    problems.push(`First boot the node with ${startRemedy()}, which then waits for the repair.`);
  throw new UsageError(problems.join("\n"));
}
