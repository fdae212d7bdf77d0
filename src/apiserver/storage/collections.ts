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
import type { IndexFunc } from "./indexes.ts";
import { SnapshotEventBuffer } from "./joining.ts";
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
  /** Called when a collection has a value that cannot be decrypted. */
  onDecryptionFailure(watchCache: WatchCache): void;
}

interface UndecryptedValue {
  readonly watchCache: WatchCache;
  readonly key: string;
  readonly kv: KeyValue;
}

export class Collections {
  readonly #backend: CollectionsBackend;
  /** The storage prefix with its trailing slash, such as "/registry/". */
  readonly #prefix: string;
  readonly #codec: Codec;
  readonly #encodings = new EncodingBudget();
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
      watchCache = new WatchCache(prefix, indexes, undefined, this.#encodings);
      this.#watchCaches.set(prefix, watchCache);
      if (this.#loaded) this.#loadAddedCollection(watchCache);
    }
    return watchCache;
  }

  drop(watchCache: WatchCache): void {
    if (this.#watchCaches.get(watchCache.prefix) === watchCache)
      this.#watchCaches.delete(watchCache.prefix);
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
      const entries: Entry[] = [];
      const undecrypted: UndecryptedValue[] = [];
      const from = `${this.#prefix}${watchCache.prefix}/`;
      const revision = await this.#backend.visit(from, (kv) => {
        const key = Buffer.from(kv.key).toString("utf8", from.length);
        if (decryptionErrorOf(kv)) return void undecrypted.push({ watchCache, key, kv });
        const object = this.#decode(watchCache, key, kv);
        if (object) entries.push(new Entry(key, kv.modRevision, object));
      });
      // A full reload has superseded this load.
      if (this.#pendingLoads.get(watchCache)?.events !== events) return;
      watchCache.reset(entries, revision);
      for (const value of undecrypted) this.#markUndecrypted(value);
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
    const found = new Map(
      [...this.#watchCaches.values()].map((watchCache): [WatchCache, Entry[]] => [watchCache, []]),
    );
    for (const watchCache of found.keys()) watchCache.undecodableKeys.clear();
    const undecrypted: UndecryptedValue[] = [];
    const revision = await this.#backend.visit(this.#prefix, (kv) => {
      const location = this.#locate(this.#pathOf(kv.key));
      if (location && decryptionErrorOf(kv)) return void undecrypted.push({ ...location, kv });
      const object = location && this.#decode(location.watchCache, location.key, kv);
      if (object)
        found.get(location.watchCache)?.push(new Entry(location.key, kv.modRevision, object));
    });
    for (const [watchCache, entries] of found) {
      watchCache.reset(entries, revision);
      this.#pendingLoads.delete(watchCache);
    }
    for (const value of undecrypted) this.#markUndecrypted(value);
    // Collections that were added during the load have missed the changes before this revision.
    for (const watchCache of this.#pendingLoads.keys()) this.#loadAddedCollection(watchCache);
    return revision;
  }

  #markUndecrypted({ watchCache, key, kv }: UndecryptedValue): void {
    log.error("Failed to decrypt a value in etcd", new Error(decryptionErrorOf(kv)), {
      key: Buffer.from(kv.key).toString(),
    });
    watchCache.undecrypted.set(key, kv);
    this.#backend.onDecryptionFailure(watchCache);
  }

  get hasUndecrypted(): boolean {
    return [...this.#watchCaches.values()].some(({ undecrypted }) => undecrypted.size > 0);
  }

  /**
   * Retries the values that could not be decrypted, and adds those that succeed to the cache.
   * @param revision returns the cache's current revision
   */
  async retryDecryption(
    store: Pick<TransformingStore, "decrypt">,
    revision: () => number,
  ): Promise<void> {
    const waiting = [...this.#watchCaches.values()].flatMap((watchCache) =>
      [...watchCache.undecrypted].map(([key, kv]) => ({ watchCache, key, kv })),
    );
    const results = await store.decrypt(waiting.map(({ kv }) => kv));
    for (const [i, { watchCache, key, kv }] of waiting.entries()) {
      const result = results[i]!;
      if (watchCache.undecrypted.get(key) !== kv) continue;
      if (decryptionErrorOf(result)) {
        watchCache.undecrypted.set(key, result);
        continue;
      }
      watchCache.undecrypted.delete(key);
      watchCache.apply(
        key,
        kv.modRevision,
        this.#decode(watchCache, key, result),
        performance.now(),
      );
      watchCache.dropHistory(revision());
    }
  }

  /** Reports and skips a corrupt value, so that other objects are still served. */
  #decode(watchCache: WatchCache, key: string, kv: KeyValue): KubeObject | undefined {
    try {
      // Share memory with the previous version, or with the previous object, which often has the
      // same template.
      const before = watchCache.get(key)?.object;
      const object = this.#codec.decode(
        kv,
        before ?? watchCache.lastAddedObject,
        watchCache.lastModifiedObject,
      );
      if (before) watchCache.lastModifiedObject = object;
      else watchCache.lastAddedObject = object;
      return object;
    } catch (error) {
      watchCache.undecodableKeys.add(key);
      log.error("Failed to decode an object in etcd; skipping it until it is rewritten", error, {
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
      watchCache.undecodableKeys.delete(key);
      if (event.type === "put" && decryptionErrorOf(event.kv)) {
        this.#markUndecrypted({ watchCache, key, kv: event.kv });
        continue;
      }
      if (watchCache.undecrypted.delete(key)) watchCache.dropHistory(event.kv.modRevision);
      watchCache.apply(
        key,
        event.kv.modRevision,
        event.type === "put"
          ? this.#decode(watchCache, key, this.#withOriginalBuffer(path, event.kv))
          : undefined,
        now,
        event.kv.value.length,
      );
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
