// A restore or clone leaves an isolated node's hostPath data in the node's directory. If the cluster
// then gets a separate file system for images, the node's root directory is there instead.
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "../../platform/process.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import type { NodeHome } from "../model/node-layout.ts";

export async function moveRestoredFiles({ dir, runtimeDir }: NodeHome): Promise<void> {
  for (const name of ["root", "overlays"]) {
    const from = join(dir, name);
    const to = join(runtimeDir, name);
    if (!existsSync(from) || existsSync(to)) continue;
    await removeTree(`${to}.partial`);
    await mustRun(["cp", "-a", from, `${to}.partial`]);
    await mustRun(["sync", "-f", runtimeDir]);
    renameSync(`${to}.partial`, to);
    await removeTree(from);
  }
}
