import { prefixEnd } from "../../client/etcd/prefix.ts";
import type { KeyValue, StoreClient } from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";
import { NO_LEASE, Version } from "../../store/mvcc/types.ts";
import { buildStateMachine, currentVersions } from "../../store/state/build.ts";
import type { StateMachine } from "../../store/state/machine.ts";
import type { ObjectBatch, StoredObject } from "../model/stored-object.ts";

/**
 * Pages are small, because an API server that shares a thread with the store is blocked while a
 * page is read.
 */
const PAGE_BYTES = 2 ** 20;
const MAX_PAGE = 500;
const FIRST_PAGE = 16;

const toStoredObject = ({
  key,
  value,
  createRevision,
  modRevision,
  version,
  lease,
}: KeyValue): StoredObject => ({
  key,
  value,
  createRevision,
  modRevision,
  version,
  isLeased: BigInt(lease) !== 0n,
});

/**
 * Returns as many of these as fill a page, as plain objects: etcd limits a range only by the number
 * of keys. Each value is read once, because the built-in store may copy it for every read.
 */
export function firstPage(kvs: readonly KeyValue[]): KeyValue[] {
  const page: KeyValue[] = [];
  let bytes = 0;
  for (const { key, value, createRevision, modRevision, version, lease } of kvs) {
    page.push({ key, value, createRevision, modRevision, version, lease });
    bytes += value.length;
    if (bytes >= PAGE_BYTES) break;
  }
  return page;
}

/**
 * Reads all keys under the prefix in pages. The first read is linearizable, so every acknowledged
 * write is included.
 */
export async function* readPages(
  store: Pick<StoreClient, "range">,
  prefix: string,
): AsyncGenerator<ObjectBatch> {
  const end = prefixEnd(prefix);
  let [key, limit, revision]: [Uint8Array, number, number] = [Buffer.from(prefix), FIRST_PAGE, 0];
  for (;;) {
    const {
      kvs,
      more,
      revision: currentRevision,
    } = await store.range(key, { end, limit, revision, skipCount: true });
    revision ||= currentRevision;
    const rest = [...kvs];
    do {
      const page = firstPage(rest);
      rest.splice(0, page.length);
      yield { type: "objects", revision, objects: page.map(toStoredObject) };
    } while (rest.length > 0);
    const last = kvs.at(-1);
    if (!more || !last) return;
    key = Buffer.concat([last.key, Buffer.of(0)]);
    const bytes = kvs.reduce((sum, { value }) => sum + value.length, 1);
    limit = Math.max(
      1,
      Math.min(MAX_PAGE, 2 * limit, Math.floor((kvs.length * PAGE_BYTES) / bytes)),
    );
  }
}

export function* objectsOf(state: StateMachine, prefix: string): Generator<ObjectBatch> {
  const { revision } = state.mvcc;
  let [objects, bytes]: [StoredObject[], number] = [[], 0];
  for (const version of currentVersions(state).filter(({ keyString }) =>
    keyString.startsWith(prefix),
  )) {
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
    (o) =>
      new Version(
        o.key,
        o.value,
        o.createRevision,
        o.modRevision,
        o.version,
        o.isLeased ? 1n : NO_LEASE,
        0,
      ),
  );
  return buildStateMachine(versions, revision);
}
