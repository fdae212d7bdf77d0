import { dirname, resolve } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import { realPath } from "../../platform/real-path.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { mountsOfNode } from "../model/node-mounts.ts";

/**
 * Deletes the directory of a released hostPath volume on the first node, where the control plane
 * runs. Without a real node no pod has seen that path, and what the user has mounted into the node
 * is the machine's: neither is deleted.
 */
export async function deleteHostPath(cluster: ClusterFile, path: string): Promise<void> {
  const parent = realPath(dirname(resolve(path)));
  const isMounted = mountsOfNode(cluster, 0).some(({ nodePath }) =>
    isWithin(parent, realPath(nodePath)),
  );
  if (cluster.runtime !== "none" && !isMounted) await removeTree(resolve(path));
}
