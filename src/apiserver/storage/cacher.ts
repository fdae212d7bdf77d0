// Keeps the watch caches, and reads from them or from etcd. One range and one watch on the whole
// prefix feed every collection's cache.

import { prefixEnd, visitAll } from "../../client/etcd/prefix.ts";
import type {
  KeyValue,
  StoreClient,
  TransformingStore,
  Watch,
  WatchEvent,
} from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";
import { logger } from "../../platform/log.ts";
import { Backoff, backoffDelay } from "../../platform/time/backoff.ts";
import { sleep } from "../../platform/time/timers.ts";
import { withTimeout } from "../../platform/time/wait.ts";
import { type Codec, UnreadableError } from "./codec.ts";
import { Collections } from "./collections.ts";
import { ConsistentReader } from "./consistent-read.ts";
import { Entry } from "./entry.ts";
import { interpretStoreError } from "./errors.ts";
import { checkStore } from "./health.ts";
import type { IndexFunc } from "./indexes.ts";
import { notifyEach } from "./listeners.ts";
import { RollbackGuard } from "./rollback-guard.ts";
import { namespaceKeySpan, type WatchCache } from "./watch-cache.ts";

const log = logger("kube-apiserver");
/** Milliseconds between attempts to decrypt a value. */
const decryptionBackoff = { initial: 100, max: 3000 };

/** Narrows a read to a namespace or a key. An empty scope is the whole collection. */
export interface ReadScope {
  namespace?: string;
  key?: string;
}

export class Cacher {
  readonly client: StoreClient;
  protected readonly prefix: string;
  protected readonly codec: Codec;
  protected readonly collections: Collections;
  readonly #consistentReader: ConsistentReader;
  protected readonly rollbackGuard = new RollbackGuard({
    revision: () => this.revision,
    storeRevision: async () => (await call(this.client.range(Buffer.from(this.prefix)))).revision,
    storeHasKeys: async () => {
      const options = { end: prefixEnd(this.prefix), countOnly: true };
      return (await call(this.client.range(Buffer.from(this.prefix), options))).count > 0;
    },
    freeze: () => this.#watch?.cancel(),
    reload: () => void this.#resume(true),
  });
  #watch: Watch | undefined;
  #stopped = false;
  #ready = false;
  readonly #progressListeners = new Set<(revision: number) => void>();
  readonly #resetListeners = new Set<() => void>();
  readonly #unreadableListeners = new Set<(watchCache: WatchCache) => void>();
  #isDecrypting = false;
  readonly #backoff = new Backoff({ initial: 100, max: 10_000 });

  constructor(client: StoreClient, prefix: string, codec: Codec) {
    this.client = client;
    this.prefix = `/${prefix.replace(/^\/+|\/+$/g, "")}/`;
    this.codec = codec;
    this.collections = new Collections(
      {
        visit: (from, each) => visitAll(this.client, from, each),
        waitForRevision: (revision) => this.waitForRevision(revision),
        onUnreadable: (watchCache) => this.#handleUnreadable(watchCache),
      },
      this.prefix,
      this.codec,
    );
    const watch = () => this.#watch;
    this.#consistentReader = new ConsistentReader(
      {
        range: (key, o) => call(this.client.range(key, o)),
        requestProgress: () => watch()?.requestProgress(),
        get hasImmediateProgress() {
          return watch()?.hasImmediateProgress ?? true;
        },
        isRemote: this.client.isRemote,
      },
      { key: Buffer.from(this.prefix) },
    );
  }

  /** Adds a collection. If the cache is running, await `whenLoaded` before reading it. */
  addWatchCache(prefix: string, indexes?: Record<string, IndexFunc>): WatchCache {
    return this.collections.add(prefix, indexes);
  }

  /** Stops caching a collection. Its keys stay in etcd. */
  dropWatchCache(watchCache: WatchCache): void {
    this.collections.drop(watchCache);
  }

  /** Resolves when a collection can be read. Rejects if loading it from etcd fails. */
  whenLoaded(watchCache: WatchCache): Promise<void> {
    return this.collections.whenLoaded(watchCache);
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
    this.#advance(await this.collections.load());
    this.#startWatch();
    this.#ready = true;
  }

  stop(): void {
    this.#stopped = true;
    this.#watch?.cancel();
    this.rollbackGuard.stop();
    this.#consistentReader.end();
    notifyEach(this.#resetListeners, undefined);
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
   * Called when a collection gets a value that cannot be decrypted or decoded, and its
   * listeners therefore miss a change.
   */
  onUnreadable(listener: (watchCache: WatchCache) => void): () => void {
    this.#unreadableListeners.add(listener);
    return () => this.#unreadableListeners.delete(listener);
  }

  #handleUnreadable(watchCache: WatchCache): void {
    notifyEach(this.#unreadableListeners, watchCache);
    if (!this.#isDecrypting && "decrypt" in this.client)
      void this.#retryDecryption(this.client as TransformingStore);
  }

  /**
   * Retries decryption with backoff, because a KMS plugin may recover or a reload may add the key.
   */
  async #retryDecryption(store: TransformingStore): Promise<void> {
    this.#isDecrypting = true;
    for (let retries = 0; this.collections.hasUndecrypted; retries++) {
      await sleep(backoffDelay(decryptionBackoff, retries), { ref: false });
      if (this.#stopped) return;
      await this.collections.retryDecryption(store, () => this.revision);
    }
    this.#isDecrypting = false;
  }

  key(watchCache: WatchCache, key: string): Uint8Array {
    return Buffer.from(`${this.prefix}${watchCache.prefix}/${key}`);
  }

  #startWatch(): void {
    if (this.#stopped || this.rollbackGuard.problem !== undefined) return;
    this.#watch?.cancel();
    this.#watch = this.client.watch(
      Buffer.from(this.prefix),
      {
        end: prefixEnd(this.prefix),
        startRevision: this.revision + 1,
        progressNotify: true,
        onDisconnect: () => this.rollbackGuard.onDisconnect(),
      },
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
    try {
      this.collections.apply(events);
    } catch (error) {
      // A part of the batch is applied. To resume would repeat that part, and fail again.
      this.#watch?.cancel();
      log.error("Failed to apply changes to the watch cache; reloading it", error, { revision });
      this.#resumeLater(true);
      return;
    }
    this.#advance(revision);
  }

  #advance(revision: number): void {
    if (revision <= this.revision) return;
    this.#consistentReader.advance(revision);
    notifyEach(this.#progressListeners, revision);
    this.collections.evictHistory();
  }

  #onWatchClosed(reason: { error?: Error; compacted?: number }): void {
    if (this.#stopped) return;
    log.warn("Watch on etcd closed; restarting it", {
      compacted: reason.compacted,
      err: reason.error,
    });
    this.#resumeLater(reason.compacted !== undefined);
  }

  #resumeLater(reload: boolean): void {
    const delay = this.#backoff.next();
    setTimeout(() => void this.#resume(reload), delay * (0.5 + Math.random()));
  }

  async #resume(reload: boolean): Promise<void> {
    if (this.#stopped) return;
    if (reload) {
      try {
        this.#consistentReader.reset();
        this.#advance(await this.collections.load());
      } catch (error) {
        this.#onWatchClosed({ compacted: 0, error: error as Error });
        return;
      }
      notifyEach(this.#resetListeners, undefined);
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
    const start = `${this.prefix}${watchCache.prefix}/${namespace === undefined ? "" : `${namespace}/`}`;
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
    return checkStore(this.client, this.prefix, timeout);
  }

  /**
   * Like `checkHealth`, but also fails while etcd lacks data that the cache has, or the cache cannot
   * advance.
   */
  async checkReadiness(timeout: number): Promise<string | undefined> {
    if (this.rollbackGuard.problem !== undefined) return this.rollbackGuard.problem;
    const [health, progress] = await Promise.all([
      this.checkHealth(timeout),
      this.#checkProgress(timeout),
    ]);
    return health ?? progress;
  }

  /** A cache that lags under load still advances, and passes. */
  async #checkProgress(timeout: number): Promise<string | undefined> {
    // The check informer-sync covers the first load.
    if (!this.#ready) return undefined;
    const before = this.revision;
    try {
      await withTimeout(this.waitUntilFresh(), timeout, () => new Error("timed out"));
      return undefined;
    } catch {
      if (this.revision > before) return undefined;
      return `the watch cache is behind etcd, and does not advance from revision ${before}`;
    }
  }

  /**
   * A consistent read of one key. It uses the cache if that is current, so concurrent requests
   * share one revision check.
   */
  async get(watchCache: WatchCache, key: string): Promise<Entry | undefined> {
    if (watchCache.get(key) && (await this.#consistentReader.isFresh())) {
      const entry = watchCache.get(key);
      if (entry && !watchCache.unreadable.has(key)) return entry;
    }
    const { kvs } = await call(this.client.range(this.key(watchCache, key)));
    return kvs[0] && this.entryOf(watchCache, key, kvs[0]);
  }

  protected entryOf(watchCache: WatchCache, key: string, kv: KeyValue): Entry {
    const cached = watchCache.get(key);
    if (cached?.revision === kv.modRevision) return cached;
    try {
      return new Entry(key, kv.modRevision, this.codec.decode(kv));
    } catch {
      // The cache logs the cause when it gets the same value.
      throw new UnreadableError([kv]);
    }
  }

  /** Throws if the revision is compacted or in the future. */
  async checkRevision(revision: number): Promise<void> {
    await call(
      this.client.range(Buffer.from(this.prefix), {
        revision,
        keysOnly: true,
        serializable: true,
      }),
    );
  }

  /**
   * Reads a page of a collection from etcd at a given revision, ordered by key. `from` is the first
   * key, inclusive. With `skipCount`, the result's count may be too low.
   */
  async rangeAt(
    watchCache: WatchCache,
    keyPrefix: string,
    from: string,
    revision: number,
    limit: number,
    skipCount = false,
  ) {
    this.rollbackGuard.throwIfLost();
    const start = `${this.prefix}${watchCache.prefix}/`;
    const result = await call(
      this.client.range(Buffer.from(start + from), {
        end: prefixEnd(start + keyPrefix),
        revision,
        ...(limit ? { limit } : {}),
        skipCount,
      }),
    );
    const entries = result.kvs.map((kv) =>
      this.entryOf(watchCache, Buffer.from(kv.key).toString("utf8", start.length), kv),
    );
    return { entries, count: result.count, more: result.more, revision: result.revision };
  }

  /**
   * Delays a write's response until the cache has it, so that the next request's admission and
   * authorization see it. A broken watch does not fail the write.
   */
  protected async waitForEvent(revision: number): Promise<void> {
    if (this.revision < revision && this.#ready && !this.#stopped)
      await this.#consistentReader.waitForEvent(revision).catch(() => {});
  }
}

/** Awaits an etcd call, converting etcd errors to StatusErrors. */
async function call<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw interpretStoreError(error);
  }
}
