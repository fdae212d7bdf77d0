// A Storage with one collection, "things", on an etcd whose watch a test can delay and break.
import { jest } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import {
  type KeyValue,
  type Watch,
  type WatchEvent,
  type WatchHandler,
  type WatchOptions,
  withValue,
} from "../../client/etcd/store-client.ts";
import { realClock, SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { MemoryStore } from "../../store/memory.ts";
import type { ProtobufSerializer } from "./codec.ts";
import { Storage, type StorageOptions } from "./storage.ts";
import type { WatchCache } from "./watch-cache.ts";

export const PROTOBUF = "application/vnd.kubernetes.protobuf";

export const thing = (name: string): KubeObject => ({ metadata: { name } });

/** Whether a promise still waits after the in-memory store has answered all that it can. */
export async function isPending(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => false), nextTurn().then(() => true)]);
}

/** A key is that of a thing, unless it begins with a slash. */
const storeKey = (key: string): Uint8Array =>
  Buffer.from(key.startsWith("/") ? key : `/registry/things/${key}`);

/** Over a connection, an event never has the writer's own buffer. */
const copied = (event: WatchEvent): WatchEvent => ({
  ...event,
  kv: withValue(event.kv, new Uint8Array(event.kv.value)),
});

export class TestStore extends MemoryStore {
  hasImmediateProgress = true;
  /** The open watches. */
  readonly watches = new Map<WatchHandler, Watch>();
  /** The notifications that are held back, while the watch is paused. */
  #held: (() => void)[] | undefined;

  constructor() {
    super(new SimulatedClock());
  }

  /** Writes as another API server would, and returns the revision. A string is stored as it is. */
  async put(key: string, object: KubeObject | string = thing(key)): Promise<number> {
    const value = Buffer.from(typeof object === "string" ? object : JSON.stringify(object));
    return (await super.txn([], [{ type: "put", key: storeKey(key), value }])).revision;
  }

  async delete(key: string): Promise<number> {
    return (await super.txn([], [{ type: "delete", key: storeKey(key) }])).revision;
  }

  async read(key: string): Promise<KeyValue | undefined> {
    return (await super.range(storeKey(key))).kvs[0];
  }

  /** The object that is stored as JSON under a key. */
  async object(key: string): Promise<KubeObject | undefined> {
    const kv = await this.read(key);
    return kv && (JSON.parse(Buffer.from(kv.value).toString()) as KubeObject);
  }

  override watch(key: Uint8Array, options: WatchOptions, handler: WatchHandler): Watch {
    const deliver = (notify: () => void): void => {
      if (this.#held) this.#held.push(notify);
      else notify();
    };
    const watch = super.watch(key, options, {
      created: (revision) => handler.created?.(revision),
      events: (events, revision) => deliver(() => handler.events(events.map(copied), revision)),
      progress: (revision) => deliver(() => handler.progress?.(revision)),
      closed: (reason) => {
        this.watches.delete(handler);
        handler.closed(reason);
      },
    });
    this.watches.set(handler, watch);
    const store = this;
    return {
      requestProgress: () => watch.requestProgress(),
      get hasImmediateProgress() {
        return store.hasImmediateProgress;
      },
      cancel: () => {
        this.watches.delete(handler);
        watch.cancel();
      },
    };
  }

  pauseWatch(): void {
    this.#held ??= [];
  }

  resumeWatch(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const notify of held) notify();
  }

  /** Lets `work` get as far as it can with a stale cache, and then resumes the watch. */
  async resumeAfter<T>(work: Promise<T>): Promise<T> {
    await isPending(work);
    this.resumeWatch();
    return work;
  }

  /** Closes the watches, by default as a lost connection does. */
  breakWatch(reason: Parameters<WatchHandler["closed"]>[0] = { error: new Error("EOF") }): void {
    for (const [handler, watch] of [...this.watches]) {
      this.watches.delete(handler);
      watch.cancel();
      handler.closed(reason);
    }
  }
}

export interface TestStorage extends Disposable {
  readonly store: TestStore;
  readonly storage: Storage;
  readonly watchCache: WatchCache;
  readonly protobuf: ProtobufSerializer;
  /** The keys in the cache. */
  keys(): string[];
}

/** A Storage that has not been started. */
export function newStorage(options: StorageOptions = {}, store = new TestStore()): TestStorage {
  const magic = Buffer.from("k8s\0");
  const protobuf: ProtobufSerializer = {
    encode: (object) => Buffer.concat([magic, Buffer.from(JSON.stringify(object))]),
    decode: (bytes) => JSON.parse(Buffer.from(bytes.subarray(magic.length)).toString()),
  };
  const storage = new Storage(store, "/registry", protobuf, options);
  const watchCache = storage.addWatchCache("things");
  return {
    store,
    storage,
    watchCache,
    protobuf,
    keys: () => watchCache.all().map((entry) => entry.key),
    [Symbol.dispose]: () => storage.stop(),
  };
}

export async function startStorage(
  options?: StorageOptions,
  store?: TestStore,
): Promise<TestStorage> {
  const started = newStorage(options, store);
  await started.storage.start();
  await nextTurn();
  return started;
}

/**
 * Fake timers that a test can count. The stores of earlier files go on expiring their leases, so
 * the real clock's unreferenced timers are dropped. Undo it with `jest.restoreAllMocks`.
 */
export function useOwnFakeTimers(): void {
  jest.useFakeTimers();
  const after = realClock.after.bind(realClock);
  jest
    .spyOn(realClock, "after")
    .mockImplementation((delay, run, options) =>
      options?.ref === false ? { cancel() {} } : after(delay, run, options),
    );
}
