// A store client that transparently encrypts and decrypts values.

import {
  type Compare,
  type KeyValue,
  type Op,
  type OpResult,
  type RangeOptions,
  type RangeResult,
  type StoreClient,
  type TransformingStore,
  type TxnResult,
  type Watch,
  type WatchEvent,
  type WatchHandler,
  type WatchOptions,
  withValue,
} from "../../client/etcd/store-client.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { resourceOfStoragePath } from "../storage/paths.ts";
import {
  type PrefixTransformers,
  type TransformersByResource,
  transformersFor,
} from "./providers.ts";

type Bytes = Uint8Array;

/** Bytes of recent writes that are kept for value comparisons in transactions. */
const MAX_WRITTEN_BYTES = 1024 * 1024;
/**
 * Milliseconds that events wait for a KMS plugin. One watch feeds all resources, so a plugin that
 * hangs must not stall it.
 */
const MAX_EVENT_DELAY = 1000;

export class EncryptedStore implements TransformingStore {
  readonly #store: StoreClient;
  readonly #prefix: string;
  readonly #clock: Clock;
  #rules: TransformersByResource;
  #byCollection = new Map<string, PrefixTransformers>();
  /** Caches decrypted values, because an in-process store returns the same buffers repeatedly. */
  readonly #decrypted = new WeakMap<Bytes, Bytes>();
  /** The plaintext and ciphertext of each key's last write. */
  readonly #written = new Map<string, { plain: Bytes; sealed: Bytes }>();
  #writtenBytes = 0;

  /** @param prefix the storage prefix, such as "/registry/" */
  constructor(
    store: StoreClient,
    prefix: string,
    rules: TransformersByResource,
    clock: Clock = realClock,
  ) {
    this.#clock = clock;
    this.#store = store;
    this.#prefix = prefix;
    this.#rules = rules;
  }

  /** Replaces the providers. Values that only the old ones can decrypt become unreadable. */
  setTransformers(rules: TransformersByResource): void {
    this.#rules = rules;
    this.#byCollection.clear();
  }

  #transformers(key: Bytes): PrefixTransformers {
    const path = Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString(
      "utf8",
      this.#prefix.length,
    );
    const collection = path.split("/", 2).join("/");
    let found = this.#byCollection.get(collection);
    if (!found) {
      found = transformersFor(this.#rules, resourceOfStoragePath(path));
      // The second path segment is usually a namespace or name, so the cache needs a bound.
      if (this.#byCollection.size >= 10_000) this.#byCollection.clear();
      this.#byCollection.set(collection, found);
    }
    return found;
  }

  #seal(key: Bytes, plain: Bytes): Bytes {
    const sealed = this.#transformers(key).seal(key, plain);
    if (sealed === plain) return plain;
    this.#decrypted.set(sealed, plain);
    this.#cacheWrite(Buffer.from(key).toString("latin1"), { plain, sealed });
    return sealed;
  }

  #cacheWrite(key: string, pair: { plain: Bytes; sealed: Bytes }): void {
    this.#evictWrite(key);
    this.#written.set(key, pair);
    this.#writtenBytes += pair.sealed.length;
    for (const old of this.#written.keys()) {
      if (this.#writtenBytes <= MAX_WRITTEN_BYTES) break;
      this.#evictWrite(old);
    }
  }

  #evictWrite(key: string): void {
    this.#writtenBytes -= this.#written.get(key)?.sealed.length ?? 0;
    this.#written.delete(key);
  }

  /** Decrypts a value. On failure it stays encrypted, and the codec rejects it. */
  #open(kv: KeyValue): KeyValue {
    if (kv.value.length === 0) return kv;
    let plain = this.#decrypted.get(kv.value);
    if (!plain) {
      try {
        plain = this.#transformers(kv.key).open(kv.key, kv.value);
      } catch (error) {
        return { ...withValue(kv, kv.value), decryptionError: (error as Error).message };
      }
      this.#decrypted.set(kv.value, plain);
    }
    return withValue(kv, plain);
  }

  /** Fetches the keys for these values. Returns undefined if all are available. */
  #fetchKeys(kvs: Iterable<KeyValue>): Promise<unknown> | undefined {
    const waits = [...kvs].flatMap(
      ({ key, value }) => (value.length > 0 && this.#transformers(key).fetchKey(value)) || [],
    );
    return waits.length > 0 ? Promise.all(new Set(waits)) : undefined;
  }

  async decrypt(kvs: readonly KeyValue[]): Promise<KeyValue[]> {
    await this.#fetchKeys(kvs);
    return kvs.map((kv) => this.#open(kv));
  }

  async #openRange<T extends RangeResult>(result: T): Promise<T> {
    return { ...result, kvs: await this.decrypt(result.kvs) };
  }

  async range(key: Bytes, options?: RangeOptions): Promise<RangeResult> {
    return this.#openRange(await this.#store.range(key, options));
  }

  /** Whether a value needs to be rewritten with the current provider and key. */
  async isOutdated(key: Bytes): Promise<boolean> {
    const [kv] = (await this.#store.range(key)).kvs;
    return kv !== undefined && !this.#transformers(key).isCurrent(key, kv.value);
  }

  async txn(compare: Compare[], success: Op[], failure: Op[] = []): Promise<TxnResult> {
    const sealed = (op: Op): Op =>
      op.type === "put" ? { ...op, value: this.#seal(op.key, op.value) } : op;
    const result = await this.#store.txn(
      // Translate the comparisons first, because encrypting replaces the remembered values.
      compare.map((c) => this.#toCiphertextCompare(c)),
      success.map(sealed),
      failure.map(sealed),
    );
    return {
      ...result,
      results: await Promise.all(result.results.map((r) => this.#openResult(r))),
    };
  }

  /**
   * Replaces the plaintext in a value comparison with the ciphertext last written here. Encrypting
   * it again would give other bytes.
   */
  #toCiphertextCompare(c: Compare): Compare {
    if (c.target !== "value") return c;
    const last = this.#written.get(Buffer.from(c.key).toString("latin1"));
    return last && Buffer.compare(last.plain, c.value) === 0 ? { ...c, value: last.sealed } : c;
  }

  async #openResult(result: OpResult): Promise<OpResult> {
    if (result.type === "range") return this.#openRange(result);
    const before = result.type === "put" ? (result.prevKv ? [result.prevKv] : []) : result.prevKvs;
    if (before.length === 0) return result;
    const opened = await this.decrypt(before);
    return result.type === "put"
      ? { ...result, prevKv: opened[0] }
      : { ...result, prevKvs: opened };
  }

  watch(key: Bytes, options: WatchOptions, handler: WatchHandler): Watch {
    // While an event waits for its key to be fetched, all later events wait too.
    let before: Promise<unknown> | undefined;
    const inOrder = (wait: Promise<unknown> | undefined, deliver: () => void) => {
      if (!before && !wait) return deliver();
      const delivery: Promise<unknown> = Promise.all([
        before,
        wait && waitAtMost(wait, MAX_EVENT_DELAY, this.#clock),
      ]).then(() => {
        if (before === delivery) before = undefined;
        deliver();
      });
      before = delivery;
    };
    const open = (event: WatchEvent): WatchEvent => ({
      ...event,
      kv: event.type === "put" ? this.#open(event.kv) : event.kv,
      ...(event.prevKv && { prevKv: this.#open(event.prevKv) }),
    });
    return this.#store.watch(key, options, {
      created: (revision) => inOrder(undefined, () => handler.created?.(revision)),
      events: (events, revision) => {
        const wait = this.#fetchKeys(
          events.flatMap(({ kv, prevKv }) => (prevKv ? [kv, prevKv] : [kv])),
        );
        // An in-process store reads a value on demand, which fails once it is compacted.
        const kept = before || wait ? events.map(withOwnValues) : events;
        inOrder(wait, () => handler.events(kept.map(open), revision));
      },
      progress: (revision) => inOrder(undefined, () => handler.progress?.(revision)),
      closed: (reason) => inOrder(undefined, () => handler.closed(reason)),
    });
  }

  leaseGrant: StoreClient["leaseGrant"] = (ttl, id) => this.#store.leaseGrant(ttl, id);
  leaseKeepAlive: StoreClient["leaseKeepAlive"] = (id) => this.#store.leaseKeepAlive(id);
  leaseRevoke: StoreClient["leaseRevoke"] = (id) => this.#store.leaseRevoke(id);
  compact: StoreClient["compact"] = (revision, options) => this.#store.compact(revision, options);
  status: StoreClient["status"] = () => this.#store.status();
  space: StoreClient["space"] = async () => this.#store.space?.();
  close: StoreClient["close"] = () => this.#store.close();
}

const withOwnValues = ({ type, kv, prevKv }: WatchEvent): WatchEvent => ({
  type,
  kv: withValue(kv, kv.value),
  ...(prevKv && { prevKv: withValue(prevKv, prevKv.value) }),
});
