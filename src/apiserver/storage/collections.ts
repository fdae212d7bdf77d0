// Loads the cached collections from etcd, and routes watch events to them by key.
import type { KubeObject } from "../../api/object.ts";
import {
  type KeyValue,
  type TransformingStore,
  type WatchEvent,
  withValue,
} from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";
import { logger } from "../../platform/log.ts";
import { type Codec, decryptionErrorOf } from "./codec.ts";
import { EncodingBudget } from "./encoding-budget.ts";
import { Entry } from "./entry.ts";
import { HistoryBudget } from "./history-budget.ts";
import type { IndexFunc } from "./indexes.ts";
import { SnapshotEventBuffer } from "./joining.ts";
import { Siblings } from "./siblings.ts";
import { WatchCache } from "./watch-cache.ts";

const log = logger("kube-apiserver");
/** Milliseconds between evictions of old history. */
const EVICTION_INTERVAL = 30_000;

/** The storage operations that collections need. */
export interface CollectionsBackend {
  /** Visits every key-value pair under a prefix at one revision, and returns that revision. */
  visit(prefix: string, each: (kv: KeyValue) => void): Promise<number>;
  /** Waits until the events up to a revision have been applied. */
  waitForRevision(revision: number): Promise<void>;
  /** Called when a collection has a value that cannot be decrypted or decoded. */
  onUnreadable(watchCache: WatchCache): void;
}

interface UnreadableValue {
  readonly watchCache: WatchCache;
  readonly key: string;
  readonly kv: KeyValue;
}

function loadedEntry(key: string, kv: KeyValue, object: KubeObject): Entry {
  const entry = new Entry(key, kv.modRevision, object);
  entry.storedBytes = kv.value.length;
  return entry;
}

export class Collections {
  readonly #backend: CollectionsBackend;
  /** The storage prefix with its trailing slash, such as "/registry/". */
  readonly #prefix: string;
  readonly #codec: Codec;
  readonly #encodings = new EncodingBudget();
  readonly #history = new HistoryBudget();
  readonly #watchCaches = new Map<string, WatchCache>();
  /**
   * Collections added after the initial load, such as for a new CRD. Each stays here until the
   * watch reaches its snapshot revision.
   */
  readonly #pendingLoads = new Map<
    WatchCache,
    { events: SnapshotEventBuffer; done: Promise<void> }
  >();
  /** This process's in-flight writes, by key below #prefix. Their events need no decoding. */
  readonly #inFlightWrites = new Map<string, Uint8Array>();
  readonly #added = new Siblings();
  readonly #modified = new Siblings();
  #loaded: Promise<number> | undefined;
  #lastEviction = 0;

  constructor(backend: CollectionsBackend, prefix: string, codec: Codec) {
    this.#backend = backend;
    this.#prefix = prefix;
    this.#codec = codec;
  }

  add(prefix: string, indexes?: Record<string, IndexFunc>): WatchCache {
    let watchCache = this.#watchCaches.get(prefix);
    if (!watchCache) {
      watchCache = new WatchCache(prefix, indexes, this.#history, this.#encodings);
      this.#watchCaches.set(prefix, watchCache);
      if (this.#loaded) this.#loadAddedCollection(watchCache);
    }
    return watchCache;
  }

  drop(watchCache: WatchCache): void {
    if (this.#watchCaches.get(watchCache.prefix) === watchCache)
      this.#watchCaches.delete(watchCache.prefix);
    watchCache.dropHistory(0);
    this.#pendingLoads.delete(watchCache);
  }

  /** Resolves when a collection is loaded. Rejects if the read fails. */
  async whenLoaded(watchCache: WatchCache): Promise<void> {
    // The load may have been restarted.
    for (
      let pending = this.#pendingLoads.get(watchCache);
      pending;
      pending = this.#pendingLoads.get(watchCache)
    )
      await pending.done;
  }

  #loadAddedCollection(watchCache: WatchCache): void {
    const events = new SnapshotEventBuffer();
    const read = async () => {
      await this.#loaded;
      const load = watchCache.startLoad();
      const unreadable: UnreadableValue[] = [];
      const from = `${this.#prefix}${watchCache.prefix}/`;
      const revision = await this.#backend.visit(from, (kv) => {
        const key = Buffer.from(kv.key).toString("utf8", from.length);
        const object = this.#decode(watchCache, key, kv);
        if (object) load.add(loadedEntry(key, kv, object));
        else unreadable.push({ watchCache, key, kv });
      });
      // A full reload has superseded this load.
      if (this.#pendingLoads.get(watchCache)?.events !== events) return;
      load.commit(revision);
      for (const value of unreadable) this.#markUnreadable(value);
      this.apply(events.onSnapshot(revision));
      // Lists report the cache's revision, so the collection's history must not start after it.
      await this.#backend.waitForRevision(revision);
      if (this.#pendingLoads.get(watchCache)?.events === events)
        this.#pendingLoads.delete(watchCache);
    };
    const done = read();
    done.catch(() => undefined);
    this.#pendingLoads.set(watchCache, { events, done });
  }

  /** Reloads all collections. Resolves with the snapshot's revision. */
  load(): Promise<number> {
    const loading = this.#load();
    this.#loaded ??= loading;
    return loading;
  }

  async #load(): Promise<number> {
    const loads = new Map(
      [...this.#watchCaches.values()].map((watchCache) => [watchCache, watchCache.startLoad()]),
    );
    const unreadable: UnreadableValue[] = [];
    const revision = await this.#backend.visit(this.#prefix, (kv) => {
      const location = this.#locate(this.#pathOf(kv.key));
      if (!location) return;
      const object = this.#decode(location.watchCache, location.key, kv);
      if (object) loads.get(location.watchCache)?.add(loadedEntry(location.key, kv, object));
      else unreadable.push({ ...location, kv });
    });
    for (const [watchCache, load] of loads) {
      load.commit(revision);
      this.#pendingLoads.delete(watchCache);
    }
    for (const value of unreadable) this.#markUnreadable(value);
    // Collections that were added during the load have missed the changes before this revision.
    for (const watchCache of this.#pendingLoads.keys()) this.#loadAddedCollection(watchCache);
    return revision;
  }

  #markUnreadable({ watchCache, key, kv }: UnreadableValue): void {
    watchCache.unreadable.set(key, kv);
    this.#backend.onUnreadable(watchCache);
  }

  get hasUndecrypted(): boolean {
    return this.#undecrypted().length > 0;
  }

  #undecrypted(): UnreadableValue[] {
    return [...this.#watchCaches.values()]
      .flatMap((watchCache) =>
        [...watchCache.unreadable].map(([key, kv]) => ({ watchCache, key, kv })),
      )
      .filter(({ kv }) => decryptionErrorOf(kv));
  }

  /**
   * Retries the values that could not be decrypted, and adds those that succeed to the cache.
   * @param revision returns the cache's current revision
   */
  async retryDecryption(
    store: Pick<TransformingStore, "decrypt">,
    revision: () => number,
  ): Promise<void> {
    const waiting = this.#undecrypted();
    const results = await store.decrypt(waiting.map(({ kv }) => kv));
    for (const [i, { watchCache, key, kv }] of waiting.entries()) {
      const result = results[i]!;
      if (watchCache.unreadable.get(key) !== kv) continue;
      const object = decryptionErrorOf(result) ? undefined : this.#decode(watchCache, key, result);
      if (!object) {
        watchCache.unreadable.set(key, result);
        continue;
      }
      watchCache.unreadable.delete(key);
      watchCache.apply(key, kv.modRevision, object, performance.now(), result.value.length);
      watchCache.dropHistory(revision());
    }
  }

  /** Logs a value that cannot be decrypted or decoded, and returns undefined for it. */
  #decode(watchCache: WatchCache, key: string, kv: KeyValue): KubeObject | undefined {
    try {
      // Share memory with the previous version, or with an object that may have the same template.
      const before = watchCache.get(key)?.object;
      const sibling = (before ? this.#modified : this.#added).swap(watchCache, key);
      const object = before
        ? this.#codec.decode(kv, before, sibling ?? watchCache.lastModifiedObject)
        : this.#codec.decode(
            kv,
            sibling ?? watchCache.lastAddedObject,
            watchCache.lastModifiedObject,
          );
      if (before) watchCache.lastModifiedObject = object;
      else watchCache.lastAddedObject = object;
      return object;
    } catch (error) {
      const step = decryptionErrorOf(kv) ? "decrypt" : "decode";
      log.error(`Failed to ${step} a value in etcd`, error, {
        key: Buffer.from(kv.key).toString(),
      });
      return undefined;
    }
  }

  /** Registers an in-flight write. Returns a function to call after its event or its failure. */
  trackWrite({ prefix }: WatchCache, key: string, value: Uint8Array): () => void {
    const path = `${prefix}/${key}`;
    this.#inFlightWrites.set(path, value);
    return () => {
      if (this.#inFlightWrites.get(path) === value) this.#inFlightWrites.delete(path);
    };
  }

  #pathOf(storeKey: Uint8Array): string {
    return Buffer.from(storeKey.buffer, storeKey.byteOffset, storeKey.byteLength).toString(
      "utf8",
      this.#prefix.length,
    );
  }

  #locate(path: string): { watchCache: WatchCache; key: string } | undefined {
    const first = path.indexOf("/");
    if (first < 0) return undefined;
    let watchCache = this.#watchCaches.get(path.slice(0, first));
    if (watchCache) return { watchCache, key: path.slice(first + 1) };
    const second = path.indexOf("/", first + 1);
    watchCache = second < 0 ? undefined : this.#watchCaches.get(path.slice(0, second));
    return watchCache && { watchCache, key: path.slice(second + 1) };
  }

  apply(events: readonly WatchEvent[]): void {
    const now = performance.now();
    for (const event of events) {
      const path = this.#pathOf(event.kv.key);
      const location = this.#locate(path);
      if (
        !location ||
        this.#pendingLoads.get(location.watchCache)?.events.shouldApply(event) === false
      )
        continue;
      const { watchCache, key } = location;
      const { type, kv } = event;
      const object =
        type === "put"
          ? this.#decode(watchCache, key, this.#withOriginalBuffer(path, kv))
          : undefined;
      if (type === "put" && !object) {
        this.#markUnreadable({ watchCache, key, kv });
        continue;
      }
      if (watchCache.unreadable.delete(key)) watchCache.dropHistory(kv.modRevision);
      watchCache.apply(key, kv.modRevision, object, now, kv.value.length);
    }
  }

  /**
   * For this process's own write, substitutes the original buffer, which the codec need not parse.
   */
  #withOriginalBuffer(path: string, kv: KeyValue): KeyValue {
    const sent = this.#inFlightWrites.get(path);
    return sent && sent !== kv.value && Buffer.compare(sent, kv.value) === 0
      ? withValue(kv, sent)
      : kv;
  }

  /** Evicts old history, including that of idle collections. */
  evictHistory(): void {
    const now = performance.now();
    if (now - this.#lastEviction < EVICTION_INTERVAL) return;
    this.#lastEviction = now;
    this.#encodings.sweep(now);
    for (const watchCache of this.#watchCaches.values()) {
      watchCache.expire(now);
      watchCache.dropCaches(now);
    }
  }
}
