// Writes kubun's own directory and the index of clusters in it. state-dir.ts reads them, also on
// other systems than Linux.
import { accessSync, chmodSync, constants, mkdirSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { readText, writeAtomic } from "../../platform/files.ts";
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
    accessSync(stateDir(), constants.W_OK);
    return stateDir();
  } catch (error) {
    ignoreSystemError(error);
    return undefined;
  }
}

export function addToIndex({ id, path, runDir }: IndexEntry): void {
  const [file, text] = [entryFile(id, stateDir()), JSON.stringify({ id, path, runDir })];
  try {
    if (readText(file) === text) return;
    makeDirectories(stateDir());
    mkdirSync(dirname(file), { recursive: true });
    chmodSync(dirname(file), 0o755);
    writeAtomic(file, text);
  } catch (error) {
    ignoreSystemError(error);
  }
}

/** Removes a cluster from the index, and removes the state directories if they become empty. */
export function removeFromIndex(id: string): void {
  for (const state of stateDirs()) {
    const steps = [
      () => rmSync(entryFile(id, state)),
      ...[StateSubdir.index, StateSubdir.named].map((name) => () => rmdirSync(join(state, name))),
      ...(process.env.KUBUN_HOME ? [] : [() => rmdirSync(state)]),
    ];
    for (const step of steps) {
      try {
        step();
      } catch (error) {
        ignoreSystemError(error);
      }
    }
  }
}
