// Writes kubun's own directory and the index of clusters in it. state-dir.ts reads them, also on
// other systems than Linux.
import { chmodSync, constants, existsSync, mkdirSync, rmdirSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { readText, writeAtomic } from "../../platform/files.ts";
import { mountOf } from "../../platform/linux/mount-table.ts";
import { checkAccess } from "../../platform/runtime/access.ts";
import { isLinux } from "../../platform/system.ts";
import { makeDirectories } from "./owner.ts";
import {
  type IndexEntry,
  ignoreSystemError,
  StateSubdir,
  stateDir,
  stateDirs,
} from "./state-dir.ts";

const entryFile = (id: string, state: string): string =>
  join(state, StateSubdir.index, `${id}.json`);

/** Returns undefined if this user cannot create a state directory. */
export function tryMakeStateDir(): string | undefined {
  try {
    makeDirectories(stateDir());
    checkAccess(stateDir(), constants.W_OK);
    return stateDir();
  } catch (error) {
    ignoreSystemError(error);
    return undefined;
  }
}

/** The mount point of the file system that has a path, or would have it if it were created now. */
export function mountPointOf(path: string): string {
  if (!existsSync(path)) return mountPointOf(dirname(path));
  // Only the mount table shows a bind mount within one file system.
  if (isLinux) return mountOf(path)?.mountPoint ?? "/";
  const parent = dirname(path);
  const isMountPoint = parent === path || statSync(parent).dev !== statSync(path).dev;
  return isMountPoint ? path : mountPointOf(parent);
}

export function addToIndex({ id, path, runDir, name, mountPoint }: IndexEntry): void {
  const file = entryFile(id, stateDir());
  try {
    mountPoint ??= mountPointOf(path);
    const text = JSON.stringify({ id, path, runDir, name, mountPoint });
    if (readText(file) === text) return;
    makeDirectories(stateDir());
    mkdirSync(dirname(file), { recursive: true });
    chmodSync(dirname(file), 0o755);
    writeAtomic(file, text);
  } catch (error) {
    ignoreSystemError(error);
  }
}

function tryRemove(path: string, remove: (path: string) => void): void {
  try {
    remove(path);
  } catch (error) {
    ignoreSystemError(error);
  }
}

export function removeEmptyStateDirs(): void {
  for (const state of stateDirs()) {
    for (const name of [StateSubdir.index, StateSubdir.named])
      tryRemove(join(state, name), rmdirSync);
    if (!process.env.KUBUN_HOME) tryRemove(state, rmdirSync);
  }
}

/** Removes a cluster from the index, and removes the state directories if they become empty. */
export function removeFromIndex(id: string): void {
  for (const state of stateDirs()) tryRemove(entryFile(id, state), rmSync);
  removeEmptyStateDirs();
}
