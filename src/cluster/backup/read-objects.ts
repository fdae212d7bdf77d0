// Reads all objects of a cluster at one revision: from a running control plane, an external etcd, or a stopped cluster's etcd files.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { prefixEnd } from "../../apiserver/storage/prefix.ts";
import { type KeyValue, StoreError } from "../../client/etcd.ts";
import { etcdTls } from "../../client/external-etcd.ts";
import { buildStateMachine, currentVersions } from "../../store/backup/create.ts";
import { NO_LEASE, Version } from "../../store/mvcc/types.ts";
import { isIntact, mostRecent, type SalvageResult, salvage } from "../../store/repair/salvage.ts";
import type { StateMachine } from "../../store/state/machine.ts";
import { DirectoryLocked, lockForReading } from "../../store/wal/lock.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { lockMembers, memberDirs } from "../model/members.ts";
import { remedy } from "../model/remedy.ts";
import { type StoreReader, storeReaders } from "../processes/store-socket.ts";
import { type Objects, prefixOf, type StoredObject } from "./state.ts";

/** Pages are small, because an API server that shares a thread with the store is blocked while a page is read. */
const PAGE_BYTES = 2 ** 20;
const MAX_PAGE = 500;
const FIRST_PAGE = 16;

const toStoredObject = ({ key, value, createRevision, modRevision, version, lease }: KeyValue): StoredObject => ({
  key,
  value,
  createRevision,
  modRevision,
  version,
  isLeased: BigInt(lease) !== 0n,
});

/** Reads all keys under the prefix in pages. The first read is linearizable, so every acknowledged write is included. */
export async function* readPages(store: StoreReader, prefix: string): AsyncGenerator<Objects> {
  const end = prefixEnd(prefix);
  let [key, limit, revision]: [Uint8Array, number, number] = [Buffer.from(prefix), FIRST_PAGE, 0];
  for (;;) {
    const { kvs, more, revision: currentRevision } = await store.range(key, { end, limit, revision, skipCount: true });
    revision ||= currentRevision;
    yield { type: "objects", revision, objects: kvs.map(toStoredObject) };
    const last = kvs.at(-1);
    if (!more || !last) return;
    key = Buffer.concat([last.key, Buffer.of(0)]);
    const bytes = kvs.reduce((sum, { value }) => sum + value.length, 1);
    limit = Math.max(1, Math.min(MAX_PAGE, 2 * limit, Math.floor((limit * PAGE_BYTES) / bytes)));
  }
}

export function* objectsOf(state: StateMachine, prefix: string): Generator<Objects> {
  const { revision } = state.mvcc;
  let [objects, bytes]: [StoredObject[], number] = [[], 0];
  for (const version of currentVersions(state).filter(({ keyString }) => keyString.startsWith(prefix))) {
    objects.push(toStoredObject(version));
    bytes += version.valueLength;
    if (bytes < PAGE_BYTES) continue;
    yield { type: "objects", revision, objects };
    [objects, bytes] = [[], 0];
  }
  yield { type: "objects", revision, objects };
}

/** Converts objects back to a store's state. All objects that expire share one lease. */
export function stateOfObjects(objects: readonly StoredObject[], revision: number): StateMachine {
  const versions = objects.map(
    (o) => new Version(o.key, o.value, o.createRevision, o.modRevision, o.version, o.isLeased ? 1n : NO_LEASE, 0),
  );
  return buildStateMachine(versions, revision);
}

async function readFiles(dir: { path: string }, note: (line: string) => void): Promise<StateMachine> {
  const dirs = memberDirs(dir).filter((member) => existsSync(join(member, "wal")));
  if (dirs.length === 0) throw new Error(`${dir.path} has no etcd data; use a machine that runs a control plane, after its first start`);
  using _locks = lockMembers(dirs, lockForReading);
  const members: SalvageResult[] = [];
  for (const member of dirs) members.push(await salvage(member));
  const intact = members.filter(isIntact);
  const best = mostRecent(intact);
  if (!best || intact.length <= dirs.length / 2) throw new Error(`etcd's files are damaged: run ${remedy("etcd repair", dir)} first`);
  if (intact.length <= best.state.membership.size / 2)
    note("This control plane is stopped, so the copy lacks whatever the others have written since; use one that runs.");
  return best.state;
}

/** Connects to the first control plane that has a quorum. */
async function connectWithQuorum(readers: readonly StoreReader[], prefix: string): Promise<StoreReader> {
  return Promise.any(readers.map((reader) => reader.range(Buffer.from(prefix), { countOnly: true }).then(() => reader)));
}

export const isServed = (cluster: ClusterFile): Promise<boolean> =>
  connectWithQuorum(storeReaders(cluster.runDir), prefixOf(cluster)).then(
    () => true,
    () => false,
  );

/** @param note receives progress messages for the user */
export async function* readObjects(dir: { path: string }, cluster: ClusterFile, note: (line: string) => void): AsyncGenerator<Objects> {
  const prefix = prefixOf(cluster);
  const readerOrError = await connectWithQuorum(storeReaders(cluster.runDir), prefix).catch((error: AggregateError) => error);
  if (!(readerOrError instanceof AggregateError)) return yield* readPages(readerOrError, prefix);
  if (cluster.etcd) {
    const { EtcdClient } = await import("../../client/etcd-grpc.ts");
    const client = new EtcdClient({ endpoints: cluster.etcd.servers, tls: etcdTls(cluster.etcd) });
    try {
      return yield* readPages(client, prefix);
    } finally {
      await client.close();
    }
  }
  const state = await readFiles(dir, note).catch((error: unknown) => {
    if (!(error instanceof DirectoryLocked)) throw error;
    const why =
      readerOrError.errors.find((failure) => failure instanceof StoreError)?.message ??
      "it is starting, or an earlier version of kubun runs it";
    throw new Error(
      `the cluster's etcd is running but can't be read (${why}): try again, or stop the cluster with ${remedy("down", dir)} first`,
    );
  });
  yield* objectsOf(state, prefix);
}
