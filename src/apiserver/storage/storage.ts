// Reads and writes etcd, and keeps the watch caches (upstream's Cacher). One range and one watch on
// the whole prefix feed every collection's cache.

import type { KubeObject } from "../../api/object.ts";
import { prefixEnd, visitAll } from "../../client/etcd/prefix.ts";
import {
  type Compare,
  type KeyValue,
  type Op,
  type StoreClient,
  StoreError,
  type TransformingStore,
  type TxnResult,
  type Watch,
  type WatchEvent,
} from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";
import { logger } from "../../platform/log.ts";
import { Backoff, backoffDelay } from "../../platform/time/backoff.ts";
import { sleep } from "../../platform/time/timers.ts";
import { AUTHOR_KEY, type AuthorContext, authorOp, hasHistory } from "./author.ts";
import { Codec, type ProtobufSerializer, type StorageMediaType } from "./codec.ts";
import { Collections } from "./collections.ts";
import { ConsistentReader } from "./consistent-read.ts";
import { Entry } from "./entry.ts";
import { hasTooManyOps, interpretStoreError, TxnPartConflict } from "./errors.ts";
import { checkStore } from "./health.ts";
import type { IndexFunc } from "./indexes.ts";
import { LeaseManager } from "./leases.ts";
import { emptyTxnPart, type TxnPart } from "./txn-part.ts";
import { namespaceKeySpan, type WatchCache } from "./watch-cache.ts";

const log = logger("kube-apiserver");
/** Milliseconds between attempts to decrypt a value. */
const decryptionBackoff = { initial: 100, max: 3000 };

export interface StorageOptions {
  /** The encoding of new values. Defaults to JSON. */
  mediaType?: StorageMediaType;
  /** Seconds for which expiring objects share a lease. Defaults to 60. */
  leaseReuse?: number;
  /** Whether writes record who made them, for the history. */
  recordsAuthors?: boolean;
}

/** Narrows a read to a namespace or a key. An empty scope is the whole collection. */
export interface ReadScope {
  namespace?: string;
  key?: string;
}

/** The action that an update takes on a key. */
export type UpdateAction =
  | { put: KubeObject; ttl?: number; txnPart?: TxnPart }
  | { delete: true; txnPart?: TxnPart }
  | { keep: true };

export class Storage {
  readonly client: StoreClient;
  readonly #prefix: string;
  readonly #codec: Codec;
  readonly #collections: Collections;
  readonly #consistentReader: ConsistentReader;
  #watch: Watch | undefined;
  #stopped = false;
  #ready = false;
  readonly #progressListeners = new Set<(revision: number) => void>();
  readonly #resetListeners = new Set<() => void>();
  readonly #leases: LeaseManager;
  readonly #authorKey: Uint8Array | undefined;
  readonly #undecryptedListeners = new Set<(watchCache: WatchCache) => void>();
  #isDecrypting = false;
  readonly #backoff = new Backoff({ initial: 100, max: 10_000 });

  constructor(
    client: StoreClient,
    prefix: string,
    protobuf: ProtobufSerializer,
    options: StorageOptions = {},
  ) {
    this.client = client;
    this.#prefix = `/${prefix.replace(/^\/+|\/+$/g, "")}/`;
    if (options.recordsAuthors) this.#authorKey = Buffer.from(this.#prefix + AUTHOR_KEY);
    this.#codec = new Codec(protobuf, options.mediaType ?? "application/json");
    this.#leases = new LeaseManager(
      (ttl) => this.#call(this.client.leaseGrant(ttl)),
      options.leaseReuse,
    );
    this.#collections = new Collections(
      {
        visit: (from, each) => visitAll(this.client, from, each),
        waitForRevision: (revision) => this.waitForRevision(revision),
        onDecryptionFailure: (watchCache) => this.#handleDecryptionFailure(watchCache),
      },
      this.#prefix,
      this.#codec,
    );
    const watch = () => this.#watch;
    this.#consistentReader = new ConsistentReader(
      {
        range: (key, o) => this.#call(this.client.range(key, o)),
        requestProgress: () => watch()?.requestProgress(),
        get hasImmediateProgress() {
          return watch()?.hasImmediateProgress ?? true;
        },
        isRemote: this.client.isRemote,
      },
      { key: Buffer.from(this.#prefix) },
    );
  }

  /** Adds a collection. If the cache is running, await `whenLoaded` before reading it. */
  addWatchCache(prefix: string, indexes?: Record<string, IndexFunc>): WatchCache {
    return this.#collections.add(prefix, indexes);
  }

  /** Stops caching a collection. Its keys stay in etcd. */
  dropWatchCache(watchCache: WatchCache): void {
    this.#collections.drop(watchCache);
  }

  /** Resolves when a collection can be read. Rejects if loading it from etcd fails. */
  whenLoaded(watchCache: WatchCache): Promise<void> {
    return this.#collections.whenLoaded(watchCache);
  }

  /** The cache has seen every change up to this revision. */
  get revision(): number {
    return this.#consistentReader.revision;
  }

  get ready(): boolean {
    return this.#ready;
  }

  /** Loads all collections, and watches etcd from that revision. */
  async start(): Promise<void> {
    this.#advance(await this.#collections.load());
    this.#startWatch();
    this.#ready = true;
  }

  stop(): void {
    this.#stopped = true;
    this.#watch?.cancel();
    this.#consistentReader.end();
    for (const reset of this.#resetListeners) reset();
  }

  get isStopped(): boolean {
    return this.#stopped;
  }

  /** Called after each batch of changes with the cache's revision. */
  onProgress(listener: (revision: number) => void): () => void {
    this.#progressListeners.add(listener);
    return () => this.#progressListeners.delete(listener);
  }

  /** Called when history was lost, and every watch has to restart. */
  onReset(listener: () => void): () => void {
    this.#resetListeners.add(listener);
    return () => this.#resetListeners.delete(listener);
  }

  /**
   * Called when a collection gets a value that cannot be decrypted, and its listeners therefore
   * miss a change.
   */
  onDecryptionFailure(listener: (watchCache: WatchCache) => void): () => void {
    this.#undecryptedListeners.add(listener);
    return () => this.#undecryptedListeners.delete(listener);
  }

  #handleDecryptionFailure(watchCache: WatchCache): void {
    for (const listener of this.#undecryptedListeners) listener(watchCache);
    if (!this.#isDecrypting && "decrypt" in this.client)
      void this.#retryDecryption(this.client as TransformingStore);
  }

  /**
   * Retries decryption with backoff, because a KMS plugin may recover or a reload may add the key.
   */
  async #retryDecryption(store: TransformingStore): Promise<void> {
    this.#isDecrypting = true;
    for (let retries = 0; this.#collections.hasUndecrypted; retries++) {
      await sleep(backoffDelay(decryptionBackoff, retries), { ref: false });
      if (this.#stopped) return;
      await this.#collections.retryDecryption(store, () => this.revision);
    }
    this.#isDecrypting = false;
  }

  key(watchCache: WatchCache, key: string): Uint8Array {
    return Buffer.from(`${this.#prefix}${watchCache.prefix}/${key}`);
  }

  #startWatch(): void {
    if (this.#stopped) return;
    this.#watch = this.client.watch(
      Buffer.from(this.#prefix),
      { end: prefixEnd(this.#prefix), startRevision: this.revision + 1, progressNotify: true },
      {
        created: () => {
          this.#backoff.reset();
        },
        events: (events, revision) => this.#apply(events, revision),
        progress: (revision) => this.#advance(revision),
        closed: (reason) => this.#onWatchClosed(reason),
      },
    );
  }

  #apply(events: WatchEvent[], revision: number): void {
    this.#collections.apply(events);
    this.#advance(revision);
  }

  #advance(revision: number): void {
    if (revision <= this.revision) return;
    this.#consistentReader.advance(revision);
    for (const listener of this.#progressListeners) listener(revision);
    this.#collections.evictHistory();
  }

  #onWatchClosed(reason: { error?: Error; compacted?: number }): void {
    if (this.#stopped) return;
    log.warn("Watch on etcd closed; restarting it", {
      compacted: reason.compacted,
      err: reason.error,
    });
    const delay = this.#backoff.next();
    setTimeout(
      () => void this.#resume(reason.compacted !== undefined),
      delay * (0.5 + Math.random()),
    );
  }

  async #resume(reload: boolean): Promise<void> {
    if (this.#stopped) return;
    if (reload) {
      try {
        this.#consistentReader.reset();
        this.#advance(await this.#collections.load());
      } catch (error) {
        this.#onWatchClosed({ compacted: 0, error: error as Error });
        return;
      }
      for (const reset of this.#resetListeners) reset();
    }
    this.#startWatch();
  }

  /** Waits until the cache has seen a revision. As upstream, throws 504 on timeout. */
  waitForRevision(revision: number): Promise<void> {
    return this.#consistentReader.waitForRevision(revision);
  }

  /** Waits until the cache contains every write that was acknowledged before this call. */
  waitUntilFresh(): Promise<void> {
    return this.#consistentReader.waitUntilFresh();
  }

  /**
   * A consistent read of a collection, namespace or key from the cache. For `read` and `direct`,
   * see consistent-read.ts.
   */
  consistentRead<T>(
    watchCache: WatchCache,
    scope: ReadScope,
    read: () => T,
    direct?: () => Promise<T>,
  ): Promise<T> {
    const { namespace, key } = scope;
    if (key !== undefined) {
      const storeKey = this.key(watchCache, key);
      return this.#consistentReader.consistentRead(
        {
          key: storeKey,
          end: Buffer.concat([storeKey, Buffer.of(0)]),
          size: () => (watchCache.get(key) ? 1 : 0),
        },
        read,
      );
    }
    const start = `${this.#prefix}${watchCache.prefix}/${namespace === undefined ? "" : `${namespace}/`}`;
    const size = () => watchCache.count(namespaceKeySpan(namespace));
    return this.#consistentReader.consistentRead(
      { key: Buffer.from(start), end: prefixEnd(start), size },
      read,
      direct,
    );
  }

  /**
   * Checks that the store responds within a timeout in milliseconds.
   * @returns the error message, or undefined
   */
  checkHealth(timeout: number): Promise<string | undefined> {
    return checkStore(this.client, this.#prefix, timeout);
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
   * A consistent read of one key. It uses the cache if that is current, so concurrent requests
   * share one revision check.
   */
  async get(watchCache: WatchCache, key: string): Promise<Entry | undefined> {
    if (watchCache.get(key) && (await this.#consistentReader.isFresh())) {
      const entry = watchCache.get(key);
      if (entry && !watchCache.undecrypted.has(key)) return entry;
    }
    const { kvs } = await this.#call(this.client.range(this.key(watchCache, key)));
    return kvs[0] && this.#entry(watchCache, key, kvs[0]);
  }

  #entry(watchCache: WatchCache, key: string, kv: KeyValue): Entry {
    const cached = watchCache.get(key);
    return cached?.revision === kv.modRevision
      ? cached
      : new Entry(key, kv.modRevision, this.#codec.decode(kv));
  }

  /**
   * Deletes a key only if its value can't be decrypted or decoded. Returns the state that the key
   * was in.
   */
  async deleteUnreadable(
    watchCache: WatchCache,
    key: string,
    isDryRun: boolean,
  ): Promise<"absent" | "readable" | "unreadable"> {
    const storeKey = this.key(watchCache, key);
    for (;;) {
      const [kv] = (await this.#call(this.client.range(storeKey))).kvs;
      if (!kv) return "absent";
      if (this.#isReadable(kv)) return "readable";
      if (isDryRun) return "unreadable";
      const unchanged: Compare = {
        key: storeKey,
        target: "modRevision",
        op: "=",
        value: kv.modRevision,
      };
      const { succeeded, revision } = await this.#call(
        this.client.txn([unchanged], [{ type: "delete", key: storeKey }]),
      );
      if (!succeeded) continue;
      await this.#waitForEvent(revision);
      return "unreadable";
    }
  }

  #isReadable(kv: KeyValue): boolean {
    try {
      this.#codec.decode(kv);
      return true;
    } catch {
      return false;
    }
  }

  /** Throws if the revision is compacted or in the future. */
  async checkRevision(revision: number): Promise<void> {
    await this.#call(
      this.client.range(Buffer.from(this.#prefix), {
        revision,
        keysOnly: true,
        serializable: true,
      }),
    );
  }

  /**
   * Reads a page of a collection from etcd at a given revision, ordered by key. `from` is the first
   * key, inclusive.
   */
  async rangeAt(
    watchCache: WatchCache,
    keyPrefix: string,
    from: string,
    revision: number,
    limit: number,
  ) {
    const start = `${this.#prefix}${watchCache.prefix}/`;
    const result = await this.#call(
      this.client.range(Buffer.from(start + from), {
        end: prefixEnd(start + keyPrefix),
        revision,
        ...(limit ? { limit } : {}),
      }),
    );
    const entries = result.kvs.map((kv) =>
      this.#entry(watchCache, Buffer.from(kv.key).toString("utf8", start.length), kv),
    );
    return { entries, count: result.count, more: result.more, revision: result.revision };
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
          : { key: storeKey, target: "value", op: "=", value: this.#codec.encode(before) },
      ],
      ops: [
        object
          ? { type: "put", key: storeKey, value: this.#codec.encode(object) }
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
    const value = this.#codec.encode(object);
    const lease = ttl ? await this.#leases.getLease(ttl) : undefined;
    const untrack = this.#collections.trackWrite(watchCache, key, value);
    try {
      const result = await this.#call(
        this.client.txn(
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
      await this.#waitForEvent(result.revision);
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
        value: this.#codec.encode(o.object),
      }));
      const untrack = batch.map((o) => this.#collections.trackWrite(o.watchCache, o.key, o.value));
      try {
        const result = await this.#call(
          this.client.txn(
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
          await this.#waitForEvent(result.revision);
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
      const value = "put" in next ? this.#codec.encode(next.put) : undefined;
      const lease = "put" in next && next.ttl ? await this.#leases.getLease(next.ttl) : undefined;
      const { txnPart = emptyTxnPart } = next;
      const untrack = value && this.#collections.trackWrite(watchCache, key, value);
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
          this.client.txn(
            compare,
            [op, ...txnPart.ops, ...author],
            [{ type: "range", key: storeKey }],
          );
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
        if (result.succeeded) await this.#waitForEvent(result.revision);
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
      current = kv && this.#entry(watchCache, key, kv);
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
      : new Entry(key, revision, this.#codec.decode({ value, modRevision: revision }));
  }

  /**
   * Delays a write's response until the cache has it, so that the next request's admission and
   * authorization see it. A broken watch does not fail the write.
   */
  async #waitForEvent(revision: number): Promise<void> {
    if (this.revision < revision && this.#ready && !this.#stopped)
      await this.#consistentReader.waitForEvent(revision).catch(() => {});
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
