// Without flags, the store keeps its data where etcd does: in default.etcd, beside the local
// cluster's directory. That data is deleted with the cluster only if it was made for it.
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { conflictingListener, listeners } from "../machine/listeners.ts";
import type { DataDir } from "../model/data-dir.ts";
import { API_PORT, storeDirOf } from "../model/local-cluster.ts";
import { remedy } from "../model/remedy.ts";
import { runningProcess } from "./processes.ts";

const markerOf = (dir: DataDir): string => join(storeDirOf(dir), ".gitignore");
const markerText = (clusterId: string): string =>
  `# Created by kubun for the local cluster ${clusterId}.\n*\n`;

export function prepareStoreData(dir: DataDir, clusterId: string): void {
  if (existsSync(storeDirOf(dir))) return;
  // An API server that only waits for the store does not listen yet.
  if (runningProcess(dir, "apiserver") && conflictingListener(API_PORT, listeners(), false))
    throw new UsageError(
      `${storeDirOf(dir)} is gone, but the other components still have its objects: stop them with ${remedy("down")} first`,
    );
  mkdirSync(storeDirOf(dir), { mode: 0o700 });
  writeAtomic(markerOf(dir), markerText(clusterId));
}

/** Returns the store's directory if it stays. */
export async function deleteStoreData(
  dir: DataDir,
  clusterId: string,
): Promise<string | undefined> {
  if (readText(markerOf(dir)) === markerText(clusterId)) await removeTree(storeDirOf(dir));
  return existsSync(storeDirOf(dir)) ? storeDirOf(dir) : undefined;
}
