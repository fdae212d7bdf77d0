// Writes objects to etcd, in transactions that compare their revisions. Reads are in cacher.ts.

import type { KubeObject } from "../../api/object.ts";
import {
  type Compare,
  type KeyValue,
  type Op,
  type StoreClient,
  StoreError,
  type TransformingStore,
  type TxnResult,
} from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";
import { AUTHOR_KEY, type AuthorContext, authorOp, hasHistory } from "./author.ts";
import { Cacher } from "./cacher.ts";
import { Codec, type ProtobufSerializer, type StorageMediaType } from "./codec.ts";
import { Entry } from "./entry.ts";
import { hasTooManyOps, interpretStoreError, TxnPartConflict } from "./errors.ts";
import { LeaseManager } from "./leases.ts";
import { emptyTxnPart, type TxnPart } from "./txn-part.ts";
import type { WatchCache } from "./watch-cache.ts";

export interface StorageOptions {
  /** The encoding of new values. Defaults to JSON. */
  mediaType?: StorageMediaType;
  /** Seconds for which expiring objects share a lease. Defaults to 60. */
  leaseReuse?: number;
  /** Whether writes record who made them, for the history. */
  recordsAuthors?: boolean;
}

/** The action that an update takes on a key. */
export type UpdateAction =
  | { put: KubeObject; ttl?: number; txnPart?: TxnPart }
  | { delete: true; txnPart?: TxnPart }
  | { keep: true };

export class Storage extends Cacher {
  readonly #leases: LeaseManager;
  readonly #authorKey: Uint8Array | undefined;

  constructor(
    client: StoreClient,
    prefix: string,
    protobuf: ProtobufSerializer,
    options: StorageOptions = {},
  ) {
    super(client, prefix, new Codec(protobuf, options.mediaType ?? "application/json"));
    if (options.recordsAuthors) this.#authorKey = Buffer.from(this.prefix + AUTHOR_KEY);
    this.#leases = new LeaseManager(
      (ttl) => this.#call(this.client.leaseGrant(ttl)),
      options.leaseReuse,
    );
  }

  /**
   * Whether an unchanged object must be rewritten, because its encryption provider or key is
   * outdated.
   */
  async isOutdated(watchCache: WatchCache, key: string): Promise<boolean> {
    return (
      "isOutdated" in this.client &&
      (this.client as TransformingStore).isOutdated(this.key(watchCache, key))
    );
  }

  /**
   * Deletes a key only if its value can't be decrypted or decoded. Returns the state that the key
   * was in.
   * @param canServe whether a decoded object can also be converted to the request's version
   */
  async deleteUnreadable(
    watchCache: WatchCache,
    key: string,
    isDryRun: boolean,
    canServe: (entry: Entry) => Promise<boolean>,
  ): Promise<"absent" | "readable" | "unreadable"> {
    const storeKey = this.key(watchCache, key);
    for (;;) {
      const [kv] = (await this.#call(this.client.range(storeKey))).kvs;
      if (!kv) return "absent";
      const object = this.#decoded(kv);
      if (object && (await canServe(new Entry(key, kv.modRevision, object)))) return "readable";
      if (isDryRun) return "unreadable";
      const unchanged: Compare = {
        key: storeKey,
        target: "modRevision",
        op: "=",
        value: kv.modRevision,
      };
      const { succeeded, revision } = await this.#call(
        this.#txn([unchanged], [{ type: "delete", key: storeKey }]),
      );
      if (!succeeded) continue;
      await this.waitForEvent(revision);
      return "unreadable";
    }
  }

  #decoded(kv: KeyValue): KubeObject | undefined {
    try {
      return this.codec.decode(kv);
    } catch {
      return undefined;
    }
  }

  /**
   * Builds a conditional put to include in another object's transaction. If `object` is undefined,
   * builds a conditional delete.
   * @param before the key's expected revision (0 for absent) or value
   */
  txnPart(
    watchCache: WatchCache,
    key: string,
    before: number | KubeObject,
    object: KubeObject | undefined,
  ): TxnPart {
    const storeKey = this.key(watchCache, key);
    return {
      compare: [
        typeof before === "number"
          ? { key: storeKey, target: "modRevision", op: "=", value: before }
          : { key: storeKey, target: "value", op: "=", value: this.codec.encode(before) },
      ],
      ops: [
        object
          ? { type: "put", key: storeKey, value: this.codec.encode(object) }
          : { type: "delete", key: storeKey },
      ],
    };
  }

  #authorOps(watchCache: WatchCache, writer?: AuthorContext): Op[] {
    return this.#authorKey && hasHistory(watchCache.prefix)
      ? [authorOp(this.#authorKey, writer)]
      : [];
  }

  /**
   * Stores a new object. Returns undefined if the key exists. Throws `TxnPartConflict` if a
   * comparison in `txnPart` fails.
   */
  async create(
    watchCache: WatchCache,
    key: string,
    object: KubeObject,
    ttl?: number,
    txnPart = emptyTxnPart,
    writer?: AuthorContext,
  ): Promise<Entry | undefined> {
    const storeKey = this.key(watchCache, key);
    const value = this.codec.encode(object);
    const lease = ttl ? await this.#leases.getLease(ttl) : undefined;
    const untrack = this.collections.trackWrite(watchCache, key, value);
    try {
      const result = await this.#call(
        this.#txn(
          [{ key: storeKey, target: "modRevision", op: "=", value: 0 }, ...txnPart.compare],
          [
            { type: "put", key: storeKey, value, ...(lease ? { lease } : {}) },
            ...txnPart.ops,
            ...this.#authorOps(watchCache, writer),
          ],
          txnPart === emptyTxnPart ? [] : [{ type: "range", key: storeKey, countOnly: true }],
        ),
      );
      const [existing] = result.results;
      if (!result.succeeded && existing?.type === "range" && existing.count === 0)
        throw new TxnPartConflict();
      if (!result.succeeded) return undefined;
      await this.waitForEvent(result.revision);
      return this.#entryAfterWrite(watchCache, key, value, result.revision);
    } finally {
      untrack();
    }
  }

  /**
   * Creates many objects in batched transactions. Objects that already exist are left unchanged.
   */
  async createAll(
    objects: { watchCache: WatchCache; key: string; object: KubeObject }[],
  ): Promise<void> {
    // etcd allows at most 128 operations per transaction by default (--max-txn-ops).
    for (let i = 0; i < objects.length; i += 100) {
      const batch = objects.slice(i, i + 100).map((o) => ({
        ...o,
        storeKey: this.key(o.watchCache, o.key),
        value: this.codec.encode(o.object),
      }));
      const untrack = batch.map((o) => this.collections.trackWrite(o.watchCache, o.key, o.value));
      try {
        const result = await this.#call(
          this.#txn(
            batch.map(
              ({ storeKey: key }): Compare => ({ key, target: "modRevision", op: "=", value: 0 }),
            ),
            [
              ...batch.map(({ storeKey: key, value }): Op => ({ type: "put", key, value })),
              ...this.#authorOps(batch[0]!.watchCache),
            ],
          ),
        );
        if (result.succeeded) {
          await this.waitForEvent(result.revision);
          continue;
        }
      } catch (error) {
        // With a lower limit, the objects are created one by one.
        if (!hasTooManyOps(error)) throw error;
      } finally {
        for (const end of untrack) end();
      }
      for (const o of batch) await this.create(o.watchCache, o.key, o.object);
    }
  }

  /** Like `updateAs`, with the server as the writer. */
  update(
    watchCache: WatchCache,
    key: string,
    change: Parameters<Storage["updateAs"]>[3],
  ): ReturnType<Storage["updateAs"]> {
    return this.updateAs(undefined, watchCache, key, change);
  }

  /**
   * A read-modify-write loop that retries on conflict (upstream's GuaranteedUpdate). `change` gets
   * undefined for an absent key, and throws to abort. The first attempt uses the cached object. If
   * `change` throws and the cached object turns out to be stale, `change` is called again with the
   * latest object.
   */
  async updateAs(
    writer: AuthorContext | undefined,
    watchCache: WatchCache,
    key: string,
    change: (current: Entry | undefined) => UpdateAction | Promise<UpdateAction>,
  ): Promise<{ entry: Entry | undefined; changed: boolean; deleted: boolean }> {
    const storeKey = this.key(watchCache, key);
    let current = watchCache.get(key);
    let isFromStore = false;
    if (!current) {
      current = await this.get(watchCache, key);
      isFromStore = true;
    }
    for (;;) {
      let next: UpdateAction;
      try {
        next = await change(current);
      } catch (error) {
        if (isFromStore) throw error;
        const latest = await this.get(watchCache, key);
        isFromStore = true;
        if (latest?.revision === current?.revision) throw error;
        current = latest;
        continue;
      }
      if ("keep" in next) {
        if (isFromStore) return { entry: current, changed: false, deleted: false };
        const latest = await this.get(watchCache, key);
        isFromStore = true;
        if (latest?.revision === current?.revision)
          return { entry: current, changed: false, deleted: false };
        current = latest;
        continue;
      }
      if ("delete" in next && !current) return { entry: undefined, changed: false, deleted: false };
      const value = "put" in next ? this.codec.encode(next.put) : undefined;
      const lease = "put" in next && next.ttl ? await this.#leases.getLease(next.ttl) : undefined;
      const { txnPart = emptyTxnPart } = next;
      const untrack = value && this.collections.trackWrite(watchCache, key, value);
      const op: Op = value
        ? { type: "put", key: storeKey, value, ...(lease ? { lease } : {}) }
        : { type: "delete", key: storeKey };
      let result: TxnResult;
      try {
        const compare: Compare[] = [
          { key: storeKey, target: "modRevision", op: "=", value: current?.revision ?? 0 },
          ...txnPart.compare,
        ];
        const commit = (author: Op[]) =>
          this.#txn(compare, [op, ...txnPart.ops, ...author], [{ type: "range", key: storeKey }]);
        const author = this.#authorOps(watchCache, writer);
        const committed = commit(author);
        // A full etcd refuses any transaction with a put. Deleting is how space is freed, so a
        // delete then goes without its author.
        result = await this.#call(
          value || author.length === 0
            ? committed
            : committed.catch((error: unknown) => {
                if (error instanceof StoreError && error.reason === "no-space") return commit([]);
                throw error;
              }),
        );
        if (result.succeeded) await this.waitForEvent(result.revision);
      } finally {
        untrack?.();
      }
      if (result.succeeded) {
        if (value)
          return {
            entry: this.#entryAfterWrite(watchCache, key, value, result.revision),
            changed: true,
            deleted: false,
          };
        const last = {
          ...current!.object,
          metadata: { ...current!.object.metadata, resourceVersion: String(result.revision) },
        };
        return {
          entry: new Entry(key, result.revision, Object.freeze(last)),
          changed: true,
          deleted: true,
        };
      }
      const read = result.results[0];
      const kv = read?.type === "range" ? read.kvs[0] : undefined;
      // The key is unchanged, so a comparison in `txnPart` failed. Let the cache catch up before
      // retrying.
      if (txnPart !== emptyTxnPart && kv?.modRevision === current?.revision)
        await this.waitUntilFresh();
      current = kv && this.entryOf(watchCache, key, kv);
      isFromStore = true;
    }
  }

  /** Prefers the cache's entry, so that the writer and the watchers share one encoding. */
  #entryAfterWrite(
    watchCache: WatchCache,
    key: string,
    value: Uint8Array,
    revision: number,
  ): Entry {
    const cached = watchCache.get(key);
    return cached?.revision === revision
      ? cached
      : new Entry(key, revision, this.codec.decode({ value, modRevision: revision }));
  }

  #txn(compare: Compare[], success: Op[], failure?: Op[]): Promise<TxnResult> {
    return this.rollbackGuard.write(() => this.client.txn(compare, success, failure));
  }

  /** Awaits an etcd call, converting etcd errors to StatusErrors. */
  async #call<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      // The lease expired, or was lost in a restore.
      if (error instanceof StoreError && error.reason === "lease-not-found") this.#leases.clear();
      throw interpretStoreError(error);
    }
  }
}
