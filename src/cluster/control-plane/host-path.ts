// A hostPath is a path of a node, but the control plane runs with the machine's file system.
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { openWithoutLinks } from "../../platform/linux/secure-join.ts";
import { realPath } from "../../platform/real-path.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeHome, rootDirOf } from "../model/node-layout.ts";

/** Deletes a path as a process whose root directory is `root` would. */
async function removeInside(root: string, path: string): Promise<void> {
  const { resolveInside } = await import("../../runtime/images/layer.ts");
  const parentPath = resolveInside(root, dirname(path));
  if (!existsSync(parentPath)) return;
  // A pod may replace a parent with a link at any time.
  using parent = openWithoutLinks(parentPath);
  try {
    await removeTree(join(parent.path, basename(path)));
  } catch (cause) {
    throw new Error((cause as Error).message.replace(parent.path, dirname(path)), { cause });
  }
}

/** Deletes a directory of the first node, where upstream's controller manager would run. Without a real node, it deletes nothing. */
export async function deleteHostPath(
  dir: DataDir,
  cluster: Pick<ClusterFile, "id" | "runDir" | "runtime" | "isolateNodes">,
  path: string,
): Promise<void> {
  if (cluster.runtime === "none") return;
  if (!cluster.isolateNodes) return removeTree(path);
  await removeInside(realPath(rootDirOf(nodeHome(dir, cluster, 0))), resolve(path));
}
