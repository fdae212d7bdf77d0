// Makes the data that replaces a store's while its clients keep running.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { createStore, REVISION_BUMP, singleMemberCluster } from "../backup/create.ts";
import { openSnapshot } from "../backup/file.ts";
import { loadBackend } from "../backup/load.ts";
import { buildStateMachine, currentVersions } from "../state/build.ts";
import { StateMachine } from "../state/machine.ts";
import { isIntact, salvage } from "./salvage.ts";

async function readState(dir: string): Promise<StateMachine> {
  const backend = join(dir, "snap/db");
  if (existsSync(backend)) {
    using file = openSnapshot(backend);
    const state = new StateMachine();
    loadBackend(file.db, state, performance.now());
    return state;
  }
  const found = await salvage(dir);
  if (!isIntact(found)) throw new Error(`etcd's files in ${dir} are damaged or incomplete`);
  return found.state;
}

/**
 * Creates a single member with the keys of another, at a revision that makes every client relist.
 * @param source has `snap` and `wal`, of kubun or as upstream's restore leaves them. It is only read
 * @param seenRevision the newest revision that clients may have seen
 */
export async function copyAsSuccessor(
  source: string,
  dataDir: string,
  seenRevision: number,
): Promise<void> {
  const state = await readState(source);
  const revision = Math.max(seenRevision, state.mvcc.revision) + REVISION_BUMP;
  const successor = buildStateMachine(currentVersions(state), revision, state.lessor.all());
  await createStore(dataDir, successor, singleMemberCluster("kubun"));
}
