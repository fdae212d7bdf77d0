// How the storage loads its caches, and keeps them current through failures of its watch on etcd.
import { afterEach, beforeEach, describe, expect, jest, spyOn, test } from "bun:test";
import { type KeyValue, withValue } from "../../client/etcd/store-client.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { realClock, wait } from "../../platform/time/clock.ts";
import * as timers from "../../platform/time/timers.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { Storage } from "./storage.ts";
import {
  isPending,
  newStorage,
  startStorage,
  TestStore,
  thing,
  useOwnFakeTimers,
} from "./testing.ts";
import type { WatchCache } from "./watch-cache.ts";

beforeEach(() => {
  useOwnFakeTimers();
  // Fake timers do not reach node:timers/promises.
  spyOn(timers, "sleep").mockImplementation((ms) => wait(realClock, ms));
});
afterEach(() => {
  jest.useRealTimers();
  jest.restoreAllMocks();
});

async function advance(ms: number): Promise<void> {
  await nextTurn();
  jest.advanceTimersByTime(ms);
  await nextTurn();
}

/** Collects the changes that a collection's watchers get from now on. */
function changesOf(watchCache: WatchCache): string[] {
  const changes: string[] = [];
  watchCache.listen(({ type, entry }) => changes.push(`${type} ${entry.key}`));
  return changes;
}

test("the storage is ready once it has loaded, and then gets each later change once", async () => {
  using s = newStorage();
  const loaded = await s.store.put("a");
  const changes = changesOf(s.watchCache);
  const starting = s.storage.start();
  expect(s.storage.ready).toBe(false);
  await starting;
  expect([s.storage.ready, s.storage.revision, s.keys()]).toEqual([true, loaded, ["a"]]);
  await s.store.put("b");
  await s.store.put("a");
  const deleted = await s.store.delete("b");
  await s.store.put("/registry2/things/c");
  await nextTurn();
  expect(changes).toEqual(["ADDED b", "MODIFIED a", "DELETED b"]);
  expect(s.storage.revision).toBe(deleted);
});

test.each(["a/b", "/a/b", "//a/b//"])("--etcd-prefix=%s keeps objects below /a/b/", (prefix) => {
  const { store, protobuf } = newStorage();
  const storage = new Storage(store, prefix, protobuf);
  expect(String(storage.key(storage.addWatchCache("pods"), "ns/web"))).toBe("/a/b/pods/ns/web");
});

test("onProgress reports each new revision once, when the cache has its changes", async () => {
  using s = await startStorage();
  const reports: unknown[] = [];
  const unsubscribe = s.storage.onProgress((revision) => reports.push([revision, s.keys()]));
  const first = await s.store.put("a");
  const second = await s.store.put("/elsewhere");
  for (let i = 0; i < 2; i++) {
    for (const watch of s.store.watches.values()) watch.requestProgress();
    await nextTurn();
  }
  unsubscribe();
  await s.storage.waitForRevision(await s.store.put("b"));
  expect(reports).toEqual([
    [first, ["a"]],
    [second, ["a"]],
  ]);
});

test("a change in one collection evicts the old history of an idle one", async () => {
  using s = await startStorage();
  const first = await s.store.put("a");
  for (let i = 0; i < 100; i++) await s.store.put("a");
  await nextTurn();
  const later = performance.now() + 3_600_000;
  spyOn(performance, "now").mockReturnValue(later);
  await s.storage.waitForRevision(await s.store.put("/registry/others/a"));
  expect(s.watchCache.oldestRevision).toBe(first);
});

test("a collection that is added later is loaded with its indexes, and can be dropped", async () => {
  using s = await startStorage();
  await s.store.put("/registry/others/a", thing("first"));
  const revision = await s.store.put("/elsewhere");
  const others = s.storage.addWatchCache("others", { name: (e) => e.object.metadata.name });
  await s.storage.whenLoaded(others);
  expect(others.byIndex("name", "first").map((entry) => entry.key)).toEqual(["a"]);
  expect(s.storage.revision).toBe(revision);
  s.storage.dropWatchCache(others);
  await s.storage.waitForRevision(await s.store.put("/registry/others/b"));
  expect(others.size).toBe(1);
  expect(await s.store.read("/registry/others/a")).toBeDefined();
});

describe("stop", () => {
  test("cancels the watch, ends those of clients, and releases waiting requests", async () => {
    using s = await startStorage();
    const onReset = jest.fn();
    const removed = jest.fn();
    s.storage.onReset(onReset);
    s.storage.onReset(removed)();
    const waiting = s.storage.waitForRevision(100);
    expect(s.storage.isStopped).toBe(false);
    s.storage.stop();
    expect([s.storage.isStopped, s.store.watches.size]).toEqual([true, 0]);
    expect([onReset.mock.calls.length, removed.mock.calls.length]).toEqual([1, 0]);
    expect(await isPending(waiting)).toBe(false);
  });

  test("during the first load leaves no watch", async () => {
    const { storage, store } = newStorage();
    const starting = storage.start();
    storage.stop();
    await starting;
    expect(store.watches.size).toBe(0);
  });

  test("cancels a reload that is due", async () => {
    const { storage, store } = await startStorage();
    const range = spyOn(store, "range");
    store.breakWatch({ compacted: 1 });
    storage.stop();
    await advance(150);
    expect(range).not.toHaveBeenCalled();
  });

  test("during a reload that fails leaves no timer", async () => {
    const { storage, store } = await startStorage();
    spyOn(store, "range").mockImplementation(async () => {
      storage.stop();
      throw new Error("EOF");
    });
    store.breakWatch({ compacted: 1 });
    await advance(150);
    expect(jest.getTimerCount()).toBe(0);
  });
});

describe("a watch that etcd closes", () => {
  test("resumes where it ended, and clients' watches go on", async () => {
    using s = await startStorage();
    await s.storage.waitForRevision(await s.store.put("a"));
    const changes = changesOf(s.watchCache);
    s.storage.onReset(() => changes.push("reset"));
    s.store.breakWatch();
    await s.store.put("b");
    await s.store.delete("a");
    await advance(150);
    expect(changes).toEqual(["ADDED b", "DELETED a"]);
  });

  test("is retried with a jittered backoff, which a working watch resets", async () => {
    using s = await startStorage();
    spyOn(Math, "random").mockReturnValue(0.25);
    const watch = spyOn(s.store, "watch");
    const expectRetryAfter = async (ms: number) => {
      watch.mockClear();
      await advance(ms - 1);
      expect(watch).not.toHaveBeenCalled();
      await advance(1);
      expect(watch).toHaveBeenCalledTimes(1);
    };
    s.store.breakWatch();
    await expectRetryAfter(75);
    s.store.breakWatch();
    s.store.stop();
    for (const ms of [75, 150, 300]) await expectRetryAfter(ms);
  });

  test("after a compaction reloads the cache, and then ends clients' watches", async () => {
    using s = await startStorage();
    const before = await s.store.put("a");
    const resets: string[][] = [];
    s.storage.onReset(() => resets.push(s.keys()));
    await nextTurn();
    s.store.breakWatch();
    await s.store.delete("a");
    const compacted = await s.store.put("b");
    await s.store.compact(compacted);
    for (let retry = 0; retry < 2; retry++) await advance(150);
    expect([resets, s.storage.revision]).toEqual([[["b"]], compacted]);
    expect(s.watchCache.changesAfter(before)).toBeUndefined();
    await s.store.put("c");
    await nextTurn();
    expect(s.keys()).toEqual(["b", "c"]);
  });

  test("repeats a reload that fails, and does not watch before it succeeds", async () => {
    using s = await startStorage();
    spyOn(Math, "random").mockReturnValue(0.5);
    const onReset = jest.fn();
    s.storage.onReset(onReset);
    s.store.breakWatch({ compacted: 1 });
    await s.store.put("a");
    spyOn(s.store, "range").mockRejectedValueOnce(new Error("EOF"));
    await advance(100);
    expect([s.store.watches.size, onReset.mock.calls.length]).toEqual([0, 0]);
    await advance(200);
    expect([s.store.watches.size, onReset.mock.calls.length, s.keys()]).toEqual([1, 1, ["a"]]);
  });

  test("goes back to an earlier revision if the reload finds a restored etcd", async () => {
    using s = await startStorage();
    const restored = await s.store.put("a");
    await nextTurn();
    for (const handler of s.store.watches.keys()) handler.progress?.(100);
    s.store.breakWatch({ compacted: 1 });
    await advance(150);
    expect(s.storage.revision).toBe(restored);
  });
});

describe("a value that cannot be decrypted", () => {
  const ENCRYPTED = "k8s:enc:";
  const encrypted = (name: string): string => ENCRYPTED + JSON.stringify(thing(name));

  /** Decrypts on a retry, and only while it has the key. */
  class EncryptingStore extends TestStore {
    hasKey = false;
    retries = 0;

    async decrypt(kvs: readonly KeyValue[]): Promise<KeyValue[]> {
      this.retries++;
      return kvs.map((kv) =>
        this.hasKey ? withValue(kv, copyBytes(kv.value, ENCRYPTED.length)) : kv,
      );
    }
  }

  test("is reported with its collection, and not retried without encryption", async () => {
    using s = await startStorage();
    const reported: WatchCache[] = [];
    const unsubscribe = s.storage.onUnreadable((cache) => reported.push(cache));
    await s.storage.waitForRevision(await s.store.put("a", encrypted("a")));
    unsubscribe();
    await s.storage.waitForRevision(await s.store.put("b", encrypted("b")));
    expect(reported.map((cache) => cache.prefix)).toEqual(["things"]);
    expect(jest.getTimerCount()).toBe(0);
  });

  test("is retried with backoff, in one loop for all values, until the key is there", async () => {
    const store = new EncryptingStore();
    using s = await startStorage({}, store);
    await store.put("a", encrypted("a"));
    await store.put("b", encrypted("b"));
    const retries: number[] = [];
    for (const ms of [99, 1, 199, 1]) {
      await advance(ms);
      retries.push(store.retries);
    }
    expect([retries, s.keys()]).toEqual([[0, 1, 1, 2], []]);
    store.hasKey = true;
    await advance(400);
    expect([s.keys(), jest.getTimerCount()]).toEqual([["a", "b"], 0]);
    // Watchers have missed these changes, and must list again.
    expect(s.watchCache.oldestRevision).toBe(s.storage.revision);
    await store.put("c", encrypted("c"));
    await advance(100);
    expect(s.keys()).toEqual(["a", "b", "c"]);
  });

  test.each(["first load", "later load"])("makes lists fail after the %s", async (when) => {
    using s = newStorage();
    await s.store.put("/registry/secrets/a", encrypted("a"));
    if (when === "later load") await s.storage.start();
    const secrets = s.storage.addWatchCache("secrets");
    await (when === "later load" ? s.storage.whenLoaded(secrets) : s.storage.start());
    expect(() => secrets.checkReadable()).toThrow('unable to transform key "/registry/secrets/a"');
  });

  test("ends the history once it is overwritten, since watchers have missed it", async () => {
    using s = await startStorage();
    const missed = await s.store.put("a", encrypted("a"));
    await s.storage.waitForRevision(await s.store.put("a"));
    expect(() => s.watchCache.checkReadable()).not.toThrow();
    expect(s.watchCache.changesAfter(missed - 1)).toBeUndefined();
  });

  test("does not come back if it is deleted during a retry", async () => {
    const store = new EncryptingStore();
    using s = await startStorage({}, store);
    await store.put("a", encrypted("a"));
    spyOn(store, "decrypt").mockImplementationOnce(async (kvs) => {
      await s.storage.waitForRevision(await store.delete("a"));
      store.hasKey = true;
      return store.decrypt(kvs);
    });
    await advance(100);
    expect([store.retries, s.keys()]).toEqual([1, []]);
  });

  test("is not retried after stop", async () => {
    const store = new EncryptingStore();
    const { storage } = await startStorage({}, store);
    await storage.waitForRevision(await store.put("a", encrypted("a")));
    storage.stop();
    await advance(100);
    expect(store.retries).toBe(0);
  });
});
