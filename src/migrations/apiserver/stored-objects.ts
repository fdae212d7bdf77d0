// Reads and rewrites objects in etcd, before any watch cache has them. Each write compares the key's
// revision, because other API servers may be serving.

import { copy, deepEqual } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { type Codec, decryptionErrorOf } from "../../apiserver/storage/codec.ts";
import { prefixEnd } from "../../client/etcd/prefix.ts";
import {
  type Compare,
  type KeyValue,
  type Op,
  type StoreClient,
  StoreError,
} from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";

/** Gets a copy that it may change. Undefined, like an equal object, leaves the key as it is. */
export type Change<T> = (object: T) => T | "delete" | undefined;

export interface Stores {
  /** With its trailing slash, such as "/registry/". */
  readonly prefix: string;
  readonly codec: Codec;
  /** The main store, and those of --etcd-servers-overrides. */
  readonly clients: readonly StoreClient[];
}

interface Write {
  readonly kv: KeyValue;
  readonly op: Op;
}

const PAGE_SIZE = 1000;
/** Within etcd's default limits of 128 operations and 1.5 MiB for a transaction. */
const MAX_BATCH_OPS = 100;
const MAX_BATCH_BYTES = 512 * 1024;

const text = new TextDecoder();

function* batchesOf(writes: readonly Write[]): Generator<Write[]> {
  let batch: Write[] = [];
  let bytes = 0;
  for (const write of writes) {
    const size = write.op.type === "put" ? write.op.value.length : 0;
    if (batch.length === MAX_BATCH_OPS || (batch.length > 0 && bytes + size > MAX_BATCH_BYTES)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(write);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}

const hasRevision = (key: Uint8Array, value: number): Compare => ({
  key,
  target: "modRevision",
  op: "=",
  value,
});

/** Resolves with false if a key has changed since it was read. */
async function commit(client: StoreClient, writes: readonly Write[]): Promise<boolean> {
  const unchanged = writes.map(({ kv }) => hasRevision(kv.key, kv.modRevision));
  const ops = writes.map(({ op }) => op);
  return (await client.txn(unchanged, ops)).succeeded;
}

/** Keys are relative to the storage prefix, as in "clusterroles/admin". */
export class StoredObjects {
  /** The keys that a step wanted to see, and that could not be decrypted. */
  readonly undecrypted = new Set<string>();
  readonly #stores: Stores;

  constructor(stores: Stores) {
    this.#stores = stores;
  }

  async get<T = KubeObject>(key: string): Promise<T | undefined> {
    for (const client of this.#stores.clients) {
      const [kv] = (await client.range(this.#storeKey(key))).kvs;
      if (kv) return this.#decode(kv) as T | undefined;
    }
    return undefined;
  }

  /** Stores the object in the main store, unless its key exists. */
  async create(key: string, object: KubeObject): Promise<void> {
    const { clients, codec } = this.#stores;
    const put: Op = { type: "put", key: this.#storeKey(key), value: codec.encode(object) };
    await clients[0]!.txn([hasRevision(put.key, 0)], [put]);
  }

  /** Changes one object, if it exists. */
  async update<T = KubeObject>(key: string, change: Change<T>): Promise<void> {
    for (const client of this.#stores.clients)
      await this.#update(client, this.#storeKey(key), change);
  }

  /**
   * Changes each object whose key begins with `prefix`.
   * @param marks skips the decoding of values whose text does not match
   */
  async rewrite<T = KubeObject>(prefix: string, change: Change<T>, marks?: RegExp): Promise<void> {
    const end = prefixEnd(this.#stores.prefix + prefix);
    const isWanted = (kv: KeyValue): boolean =>
      !marks || decryptionErrorOf(kv) !== undefined || marks.test(text.decode(kv.value));
    for (const client of this.#stores.clients)
      for (let key: Uint8Array | undefined = this.#storeKey(prefix); key;) {
        const { kvs, more } = await client.range(key, { end, limit: PAGE_SIZE, skipCount: true });
        const writes = kvs.filter(isWanted).flatMap((kv) => this.#writeFor(kv, change) ?? []);
        for (const batch of batchesOf(writes)) await this.#commitBatch(client, batch, change);
        key = more ? Buffer.concat([kvs.at(-1)!.key, Buffer.of(0)]) : undefined;
      }
  }

  async #commitBatch<T>(client: StoreClient, batch: Write[], change: Change<T>): Promise<void> {
    const isDone = await commit(client, batch).catch((error: unknown) => {
      // This etcd has lower limits.
      if (error instanceof StoreError && error.reason === "invalid") return false;
      throw error;
    });
    if (!isDone) for (const { kv } of batch) await this.#update(client, kv.key, change);
  }

  async #update<T>(client: StoreClient, key: Uint8Array, change: Change<T>): Promise<void> {
    for (;;) {
      const [kv] = (await client.range(key)).kvs;
      const write = kv && this.#writeFor(kv, change);
      if (!write || (await commit(client, [write]))) return;
    }
  }

  #writeFor<T>(kv: KeyValue, change: Change<T>): Write | undefined {
    const before = this.#decode(kv);
    const after = before && change(copy(before) as T);
    if (after === undefined || deepEqual(after, before)) return undefined;
    const { key, lease } = kv;
    if (after === "delete") return { kv, op: { type: "delete", key } };
    const value = this.#stores.codec.encode(after as KubeObject);
    return { kv, op: { type: "put", key, value, ...(lease ? { lease } : {}) } };
  }

  /** Returns the object without a resourceVersion, as it is stored. */
  #decode(kv: KeyValue): KubeObject | undefined {
    if (decryptionErrorOf(kv)) {
      this.undecrypted.add(text.decode(kv.key));
      return undefined;
    }
    try {
      const object = this.#stores.codec.decode(kv);
      const { resourceVersion: _, ...metadata } = object.metadata;
      return object.kind ? { ...object, metadata } : undefined;
    } catch {
      // The key is not an object's, or the watch cache will report it.
      return undefined;
    }
  }

  #storeKey(key: string): Uint8Array {
    return Buffer.from(this.#stores.prefix + key);
  }
}
