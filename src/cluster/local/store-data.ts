// Without flags, the store keeps its data where etcd does: in default.etcd, beside the local
// cluster's directory. That data is deleted with the cluster only if it was made for it.
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { readText, writeAtomic } from "../../platform/files.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import type { DataDir } from "../model/data-dir.ts";

const storeDirOf = (dir: DataDir): string => dir.file("../default.etcd");
const markerOf = (dir: DataDir): string => join(storeDirOf(dir), ".gitignore");
const markerText = (clusterId: string): string =>
  `# Created by kubun for the local cluster ${clusterId}.\n*\n`;

/** For a cluster that is about to be created. */
export const hasForeignStoreData = (dir: DataDir): boolean => existsSync(storeDirOf(dir));

export function prepareStoreData(dir: DataDir, clusterId: string): void {
  if (existsSync(storeDirOf(dir))) return;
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
