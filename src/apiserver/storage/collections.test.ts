// How keys and events reach their collections, also while the collections are being loaded.
import { afterEach, expect, jest, spyOn, test } from "bun:test";
import { nextTurn } from "../../platform/time/timers.ts";
import { newStorage, startStorage, type TestStore } from "./testing.ts";
import type { WatchCache } from "./watch-cache.ts";

afterEach(() => void jest.useRealTimers());

const keysOf = (watchCache: WatchCache): string[] => watchCache.all().map((entry) => entry.key);

/** Delays the response to the next range request until the returned function is called. */
function delayRange(store: TestStore): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  spyOn(store, "range").mockImplementationOnce(async (...request) => {
    const result = await store.range(...request);
    await promise;
    return result;
  });
  return resolve;
}

test.each(["loaded", "watched"])(
  "a key that is %s reaches only its own collection",
  async (how) => {
    using s = newStorage();
    const widgets = s.storage.addWatchCache("example.com/widgets");
    if (how === "watched") await s.storage.start();
    for (const path of [
      "things/ns/a",
      "things2/b",
      "things",
      "example.com/widgets/ns/c",
      "example.com/widgets2/d",
      "example.com/widgets",
    ])
      await s.store.put(`/registry/${path}`);
    await (how === "watched" ? s.storage.waitUntilFresh() : s.storage.start());
    expect([s.keys(), keysOf(widgets)]).toEqual([["ns/a"], ["ns/c"]]);
  },
);

test("two versions of a kind share a cache, and dropping an old one spares its successor", async () => {
  using s = await startStorage();
  expect(s.storage.addWatchCache("things")).toBe(s.watchCache);
  s.storage.dropWatchCache(s.watchCache);
  const successor = s.storage.addWatchCache("things");
  await s.storage.whenLoaded(successor);
  s.storage.dropWatchCache(s.watchCache);
  await s.storage.waitForRevision(await s.store.put("a"));
  expect(keysOf(successor)).toEqual(["a"]);
});

test("a collection that is added during the first load gets its objects", async () => {
  using s = newStorage();
  await s.store.put("/registry/others/a");
  const respond = delayRange(s.store);
  const starting = s.storage.start();
  await nextTurn();
  const others = s.storage.addWatchCache("others");
  await s.store.put("/registry/others/b");
  respond();
  await starting;
  await s.storage.whenLoaded(others);
  expect(keysOf(others)).toEqual(["a", "b"]);
});

test("a collection's slow load does not undo a reload that has overtaken it", async () => {
  jest.useFakeTimers();
  using s = await startStorage();
  await s.store.put("/registry/others/old");
  const respond = delayRange(s.store);
  const others = s.storage.addWatchCache("others");
  await nextTurn();
  s.store.breakWatch({ compacted: 1 });
  await s.store.delete("/registry/others/old");
  await s.store.put("/registry/others/new");
  jest.advanceTimersByTime(150);
  await nextTurn();
  respond();
  await nextTurn();
  await s.storage.waitForRevision(await s.store.put("/registry/others/newer"));
  expect(keysOf(others)).toEqual(["new", "newer"]);
});

test.each(["{", "null", "[]", "5", '{"metadata":"x"}'])(
  "the value %s fails reads of its key until it is rewritten, and is no deletion",
  async (value) => {
    using s = await startStorage();
    await s.storage.waitForRevision(await s.store.put("a"));
    const seen: string[] = [];
    s.watchCache.listen(({ type }) => seen.push(type));
    await s.storage.waitForRevision(await s.store.put("a", value));
    const message = 'unable to decode key "/registry/things/a"';
    expect(() => s.watchCache.checkReadable()).toThrow(message);
    await expect(s.storage.get(s.watchCache, "a")).rejects.toThrow(message);
    s.watchCache.checkReadable({ from: "b" });
    await s.storage.waitForRevision(await s.store.put("a"));
    s.watchCache.checkReadable();
    expect(seen).toEqual(["MODIFIED"]);
  },
);

test.each([
  ["a generateName", (app: string, i: number) => `ns/${app}-7d9f-bcdf${i}`],
  ["a generateName without a dash", (app: string, i: number) => `my-ns/${app}bcdf${i}`],
  ["an ordinal", (app: string, i: number) => `ns/${app}-${i * 50}`],
  ["one name in several namespaces", (app: string, i: number) => `${app}/web-${i}`],
])("objects with %s share memory, also if two workloads are written in turn", async (_, keyOf) => {
  using s = await startStorage();
  const keys = [0, 1, 2].flatMap((i) => ["a", "b"].map((app) => ({ app, key: keyOf(app, i) })));
  for (const fields of [["spec"], ["spec", "status"]]) {
    for (const { app, key } of keys) {
      const parts = Object.fromEntries(fields.map((field) => [field, { app }]));
      await s.storage.waitForRevision(await s.store.put(key, { metadata: {}, ...parts }));
    }
  }
  const objects = keys.map(({ key }) => s.watchCache.get(key)!.object);
  for (const field of ["spec", "status"]) {
    const parts: unknown[] = objects.map((object) => Reflect.get(object, field));
    expect(parts).toEqual(keys.map(({ app }) => ({ app })));
    expect(new Set(parts).size).toBe(2);
  }
});
