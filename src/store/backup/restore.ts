// Creates the data directory of a new cluster's member from an etcd snapshot. Every member restores
// the same file with the same --initial-cluster, and so starts with the same state and IDs.
import { existsSync, readdirSync } from "node:fs";
import { resolve } from "node:path";
import { checkInitialCluster, newCluster, parseInitialCluster } from "../membership/bootstrap.ts";
import { StateMachine } from "../state/machine.ts";
import { createStore } from "./create.ts";
import { openSnapshot } from "./file.ts";
import { loadBackend } from "./load.ts";

export interface RestoreOptions {
  /** Must be absent or empty. */
  dataDir: string;
  /** The member's name, one of `initialCluster`. */
  name: string;
  /** NAME=URL,… of all members. */
  initialCluster: string;
  initialClusterToken: string;
  initialAdvertisePeerUrls: readonly string[];
  /** For a backend that was copied from a data directory, which has no hash. */
  skipHashCheck: boolean;
  /** Added to the snapshot's revision, so that it exceeds any that clients have seen. Default 0. */
  bumpRevision?: number;
}

export interface RestoreResult {
  clusterId: bigint;
  memberId: bigint;
  revision: number;
  keys: number;
}

/** @throws BootstrapError, CorruptFile, or an Error that says what is wrong */
export async function restoreSnapshot(
  path: string,
  options: RestoreOptions,
): Promise<RestoreResult> {
  const cluster = parseInitialCluster(options.initialCluster);
  checkInitialCluster(options.name, options.initialAdvertisePeerUrls, cluster);
  const dataDir = resolve(options.dataDir);
  if (existsSync(dataDir) && readdirSync(dataDir).length > 0)
    throw new Error(`data-dir "${options.dataDir}" not empty or could not be read`);
  using file = openSnapshot(path);
  if (!options.skipHashCheck) file.checkHash();

  const state = new StateMachine();
  loadBackend(file.db, state, performance.now(), options.bumpRevision);
  const created = newCluster(options.name, cluster, options.initialClusterToken);
  await createStore(dataDir, state, created);
  return {
    clusterId: created.clusterId,
    memberId: created.memberId,
    revision: state.mvcc.revision,
    keys: state.mvcc.keys.liveCount,
  };
}
