// Loads the cached collections from etcd, and routes watch events to them by key.
import type { KubeObject } from "../../api/object.ts";
import { type KeyValue, type RenewingStore, type WatchEvent, withValue } from "../../client/etcd.ts";
import { logger } from "../../platform/log.ts";
import { type Codec, decryptionErrorOf } from "./codec.ts";
import { Entry } from "./entry.ts";
import type { Index } from "./indexes.ts";
import { Joining } from "./joining.ts";
import { WatchCache } from "./watch-cache.ts";

const log = logger("kube-apiserver");
/** Milliseconds between evictions of old history. */
const EVICTION_INTERVAL = 30_000;

/** The storage operations that collections need. */
export interface Source {
  /** Visits all pairs below a prefix as of one revision; resolves with that. */
  visit(prefix: string, each: (kv: KeyValue) => void): Promise<number>;
  /** Waits until the events up to a revision have been applied. */
  until(revision: number): Promise<void>;
  /** Called when a collection has a value that cannot be decrypted. */
  undecrypted(bucket: WatchCache): void;
}

interface Undecrypted {
  readonly bucket: WatchCache;
  readonly key: string;
  readonly kv: KeyValue;
}

export class Collections {
  readonly #source: Source;
  /** "/registry/" */
  readonly #prefix: string;
  readonly #codec: Codec;
  readonly #buckets = new Map<string, WatchCache>();
  /** Collections that were added after the first load began, until the watch reaches their snapshot. */
  readonly #joining = new Map<WatchCache, { events: Joining; done: Promise<void> }>();
  /** This process's in-flight writes, by key below #prefix. Their events need no decoding. */
  readonly #sent = new Map<string, Uint8Array>();
  #loaded: Promise<number> | undefined;
  #lastEviction = 0;

  constructor(source: Source, prefix: string, codec: Codec) {
    this.#source = source;
    this.#prefix = prefix;
    this.#codec = codec;
  }

  add(prefix: string, indexes?: Record<string, Index>): WatchCache {
    let bucket = this.#buckets.get(prefix);
    if (!bucket) {
      bucket = new WatchCache(prefix, indexes);
      this.#buckets.set(prefix, bucket);
      if (this.#loaded) this.#join(bucket);
    }
    return bucket;
  }

  drop(bucket: WatchCache): void {
    if (this.#buckets.get(bucket.prefix) === bucket) this.#buckets.delete(bucket.prefix);
    this.#joining.delete(bucket);
  }

  /** Resolves when a collection is loaded. Rejects if the read fails. */
  async joined(bucket: WatchCache): Promise<void> {
    // The load may have been restarted.
    for (let joining = this.#joining.get(bucket); joining; joining = this.#joining.get(bucket)) await joining.done;
  }

  #join(bucket: WatchCache): void {
    const events = new Joining();
    const read = async () => {
      await this.#loaded;
      const entries: Entry[] = [];
      const undecrypted: Undecrypted[] = [];
      const from = `${this.#prefix}${bucket.prefix}/`;
      const revision = await this.#source.visit(from, (kv) => {
        const key = Buffer.from(kv.key).toString("utf8", from.length);
        if (decryptionErrorOf(kv)) return void undecrypted.push({ bucket, key, kv });
        const object = this.#read(bucket, key, kv);
        if (object) entries.push(new Entry(key, kv.modRevision, object));
      });
      // A full reload has superseded this load.
      if (this.#joining.get(bucket)?.events !== events) return;
      bucket.reset(entries, revision);
      for (const value of undecrypted) this.#setAside(value);
      this.apply(events.hasRead(revision));
      // Lists report the cache's revision, so the collection's history must not start after it.
      await this.#source.until(revision);
      if (this.#joining.get(bucket)?.events === events) this.#joining.delete(bucket);
    };
    const done = read();
    done.catch(() => undefined);
    this.#joining.set(bucket, { events, done });
  }

  /** Reloads all collections. Resolves with the snapshot's revision. */
  load(): Promise<number> {
    const loading = this.#load();
    this.#loaded ??= loading;
    return loading;
  }

  async #load(): Promise<number> {
    const found = new Map([...this.#buckets.values()].map((bucket): [WatchCache, Entry[]] => [bucket, []]));
    for (const bucket of found.keys()) bucket.unreadable.clear();
    const undecrypted: Undecrypted[] = [];
    const revision = await this.#source.visit(this.#prefix, (kv) => {
      const at = this.#locate(this.#pathOf(kv.key));
      if (at && decryptionErrorOf(kv)) return void undecrypted.push({ ...at, kv });
      const object = at && this.#read(at.bucket, at.key, kv);
      if (object) found.get(at.bucket)?.push(new Entry(at.key, kv.modRevision, object));
    });
    for (const [bucket, entries] of found) {
      bucket.reset(entries, revision);
      this.#joining.delete(bucket);
    }
    for (const value of undecrypted) this.#setAside(value);
    // Collections that were added during the load have missed the changes before this revision.
    for (const bucket of this.#joining.keys()) this.#join(bucket);
    return revision;
  }

  #setAside({ bucket, key, kv }: Undecrypted): void {
    log.error("Failed to decrypt a value in etcd", new Error(decryptionErrorOf(kv)), { key: Buffer.from(kv.key).toString() });
    bucket.undecrypted.set(key, kv);
    this.#source.undecrypted(bucket);
  }

  get hasUndecrypted(): boolean {
    return [...this.#buckets.values()].some(({ undecrypted }) => undecrypted.size > 0);
  }

  /**
   * Retries the values that could not be decrypted, and adds those that succeed to the cache.
   * @param revision returns the cache's current revision
   */
  async decryptAgain(store: Pick<RenewingStore, "decrypt">, revision: () => number): Promise<void> {
    const waiting = [...this.#buckets.values()].flatMap((bucket) => [...bucket.undecrypted].map(([key, kv]) => ({ bucket, key, kv })));
    const results = await store.decrypt(waiting.map(({ kv }) => kv));
    for (const [i, { bucket, key, kv }] of waiting.entries()) {
      const result = results[i]!;
      if (bucket.undecrypted.get(key) !== kv) continue;
      if (decryptionErrorOf(result)) {
        bucket.undecrypted.set(key, result);
        continue;
      }
      bucket.undecrypted.delete(key);
      bucket.apply(key, kv.modRevision, this.#read(bucket, key, result), performance.now());
      bucket.dropHistory(revision());
    }
  }

  /** Reports and skips a corrupt value, so that other objects are still served. */
  #read(bucket: WatchCache, key: string, kv: KeyValue): KubeObject | undefined {
    try {
      // Share memory with the previous version, or with the previous object, which often has the same template.
      const before = bucket.get(key)?.object;
      const object = this.#codec.decode(kv, before ?? bucket.newest);
      if (!before) bucket.newest = object;
      return object;
    } catch (error) {
      bucket.unreadable.add(key);
      log.error("Failed to decode an object in etcd; skipping it until it is rewritten", error, {
        key: Buffer.from(kv.key).toString(),
      });
      return undefined;
    }
  }

  /** Registers an in-flight write. Returns a function to call after its event or its failure. */
  sending({ prefix }: WatchCache, key: string, value: Uint8Array): () => void {
    const path = `${prefix}/${key}`;
    this.#sent.set(path, value);
    return () => {
      if (this.#sent.get(path) === value) this.#sent.delete(path);
    };
  }

  #pathOf(storeKey: Uint8Array): string {
    return Buffer.from(storeKey.buffer, storeKey.byteOffset, storeKey.byteLength).toString("utf8", this.#prefix.length);
  }

  #locate(path: string): { bucket: WatchCache; key: string } | undefined {
    const first = path.indexOf("/");
    if (first < 0) return undefined;
    let bucket = this.#buckets.get(path.slice(0, first));
    if (bucket) return { bucket, key: path.slice(first + 1) };
    const second = path.indexOf("/", first + 1);
    bucket = second < 0 ? undefined : this.#buckets.get(path.slice(0, second));
    return bucket && { bucket, key: path.slice(second + 1) };
  }

  apply(events: readonly WatchEvent[]): void {
    const now = performance.now();
    for (const event of events) {
      const path = this.#pathOf(event.kv.key);
      const at = this.#locate(path);
      if (!at || this.#joining.get(at.bucket)?.events.takes(event) === false) continue;
      const { bucket, key } = at;
      bucket.unreadable.delete(key);
      if (event.type === "put" && decryptionErrorOf(event.kv)) {
        this.#setAside({ bucket, key, kv: event.kv });
        continue;
      }
      if (bucket.undecrypted.delete(key)) bucket.dropHistory(event.kv.modRevision);
      bucket.apply(key, event.kv.modRevision, event.type === "put" ? this.#read(bucket, key, this.#own(path, event.kv)) : undefined, now);
    }
  }

  /** For this process's own write, substitutes the original buffer, which the codec need not parse. */
  #own(path: string, kv: KeyValue): KeyValue {
    const sent = this.#sent.get(path);
    return sent && sent !== kv.value && Buffer.compare(sent, kv.value) === 0 ? withValue(kv, sent) : kv;
  }

  /** Evicts old history, including that of idle collections. */
  tidy(): void {
    const now = performance.now();
    if (now - this.#lastEviction < EVICTION_INTERVAL) return;
    this.#lastEviction = now;
    for (const bucket of this.#buckets.values()) {
      bucket.expire(now);
      bucket.slim(now);
    }
  }
}
