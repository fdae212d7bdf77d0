// Reads, which must see every acknowledged write although the cache may lag.
import { describe, expect, spyOn, test } from "bun:test";
import { StoreError } from "../../client/etcd/store-client.ts";
import type { ReadScope } from "./cacher.ts";
import { isPending, PROTOBUF, startStorage, TestStore, thing } from "./testing.ts";

test("a server's own write is not decoded again, and returns the cached entry", async () => {
  using s = await startStorage({ mediaType: PROTOBUF });
  const { storage, watchCache } = s;
  const decode = spyOn(s.protobuf, "decode");
  const created = await storage.create(watchCache, "a", { metadata: { name: "a" } });
  const { entry } = await storage.update(watchCache, "a", () => ({
    put: { metadata: { name: "a", labels: { x: "y" } } },
  }));
  expect(created!.object.metadata).toEqual({
    name: "a",
    resourceVersion: String(created!.revision),
  });
  expect(entry!.object.metadata).toEqual({
    name: "a",
    labels: { x: "y" },
    resourceVersion: String(entry!.revision),
  });
  expect(watchCache.get("a")).toBe(entry);
  await storage.createAll(
    ["b", "c"].map((key) => ({ watchCache, key, object: { metadata: { name: key } } })),
  );
  expect(watchCache.all().map((e) => e.object.metadata.name)).toEqual(["a", "b", "c"]);
  expect(decode).not.toHaveBeenCalled();
});

test("concurrent gets share one range request, and see earlier writes", async () => {
  using s = await startStorage();
  const { storage, watchCache } = s;
  for (const key of ["a", "b", "c"])
    await storage.create(watchCache, key, { metadata: { name: key } });
  const range = spyOn(s.store, "range");
  const found = await Promise.all(["a", "b", "c"].map((key) => storage.get(watchCache, key)));
  expect(found.map((e) => e!.key)).toEqual(["a", "b", "c"]);
  expect(range).toHaveBeenCalledTimes(1);
  expect(await storage.get(watchCache, "d")).toBeUndefined();
});

test("an object shares equal parts with its last revision, and a new object with the previous one", async () => {
  using s = await startStorage({ mediaType: PROTOBUF });
  const { storage, watchCache } = s;
  const thing = (name: string, image: string, phase: string) => ({
    metadata: { name },
    spec: { image },
    status: { phase },
  });
  const a = await storage.create(watchCache, "a", thing("a", "web", "Pending"));
  const b = await storage.create(watchCache, "b", thing("b", "web", "Pending"));
  await storage.create(watchCache, "c", thing("c", "database", "Pending"));
  const { entry } = await storage.update(watchCache, "a", () => ({
    put: thing("a", "web", "Running"),
  }));
  const [first, second, changed] = [a, b, entry].map(
    (one) => one!.object as ReturnType<typeof thing>,
  );
  expect(second!.spec).toBe(first!.spec);
  expect(changed!.spec).toBe(first!.spec);
  expect([first!.status.phase, changed!.status.phase]).toEqual(["Pending", "Running"]);
});

describe("get", () => {
  test("sees a creation, a change and a deletion that the cache has not received", async () => {
    using s = await startStorage();
    const { store, storage, watchCache } = s;
    for (const key of ["changed", "deleted", "same"]) await store.put(key);
    store.pauseWatch();
    const changed = await store.put("changed", thing("new"));
    const created = await store.put("created");
    await store.delete("deleted");
    expect(await storage.get(watchCache, "changed")).toMatchObject({
      key: "changed",
      revision: changed,
      object: { metadata: { name: "new", resourceVersion: String(changed) } },
    });
    expect((await storage.get(watchCache, "created"))?.revision).toBe(created);
    expect(await storage.get(watchCache, "deleted")).toBeUndefined();
    expect(await storage.get(watchCache, "same")).toBe(watchCache.get("same")!);
  });

  test("reads etcd only once for a key that the cache lacks", async () => {
    using s = await startStorage();
    const range = spyOn(s.store, "range");
    expect(await s.storage.get(s.watchCache, "a")).toBeUndefined();
    expect(range).toHaveBeenCalledTimes(1);
  });

  test("fails for a value that cannot be decrypted, instead of returning the one before", async () => {
    using s = await startStorage();
    await s.store.put("a");
    await s.storage.waitForRevision(await s.store.put("a", "k8s:enc:secret"));
    await expect(s.storage.get(s.watchCache, "a")).rejects.toThrow("it is encrypted");
  });

  test("does not take a value that has just become corrupt for a deleted one", async () => {
    using s = await startStorage();
    await s.store.put("a");
    s.store.pauseWatch();
    await s.store.put("a", "{");
    // The cache is fresh when the revision arrives, and has just dropped the object.
    const { revision } = s.storage;
    spyOn(s.store, "range").mockImplementationOnce(async () => {
      s.store.resumeWatch();
      return { revision, kvs: [], count: 0, more: false };
    });
    await expect(s.storage.get(s.watchCache, "a")).rejects.toThrow();
  });
});

describe("consistentRead", () => {
  /** Starts a storage whose cache has the keys a/1, a/10 and ab/1, and gets no further event. */
  async function lagging(hasImmediateProgress: boolean) {
    const s = await startStorage();
    s.store.hasImmediateProgress = hasImmediateProgress;
    for (const key of ["a/1", "a/10", "ab/1"]) await s.store.put(key);
    await s.storage.waitUntilFresh();
    s.store.pauseWatch();
    const read = (scope: ReadScope, direct?: () => Promise<string[]>) =>
      s.storage.consistentRead(s.watchCache, scope, () => s.keys(), direct);
    return { ...s, read };
  }

  test("waits for a progress notification if etcd sends one at once", async () => {
    using s = await lagging(true);
    await s.store.put("b/1");
    await s.store.put("/elsewhere");
    const reading = s.read({ namespace: "a" }, async () => ["from etcd"]);
    expect(await s.store.resumeAfter(reading)).toEqual(["a/1", "a/10", "ab/1", "b/1"]);
  });

  test.each<[ReadScope, "put" | "delete", string, boolean]>([
    [{}, "put", "b/1", true],
    [{}, "delete", "ab/1", true],
    [{}, "put", "/registry/things2/a", false],
    [{ namespace: "a" }, "put", "a/2", true],
    [{ namespace: "a" }, "delete", "a/1", true],
    [{ namespace: "a" }, "put", "ab/1", false],
    [{ key: "a/1" }, "put", "a/1", true],
    [{ key: "a/1" }, "delete", "a/1", true],
    [{ key: "a/1" }, "put", "a/10", false],
    [{ key: "a/2" }, "put", "a/2", true],
    [{ key: "a/2" }, "put", "a/1", false],
  ])("of %j, with an older etcd, after a %s of %s waits: %p", async (scope, verb, key, waits) => {
    using s = await lagging(false);
    await s.store[verb](key);
    const reading = s.read(scope);
    expect(await isPending(reading)).toBe(waits);
    await s.store.resumeAfter(reading);
  });

  test("reads an older etcd directly if the caller can", async () => {
    using s = await lagging(false);
    await s.store.put("a/2");
    expect(await s.read({ namespace: "a" }, async () => ["from etcd"])).toEqual(["from etcd"]);
  });
});

test("waitUntilFresh and waitForRevision end when the cache has the write", async () => {
  using s = await startStorage();
  s.store.pauseWatch();
  const revision = await s.store.put("a");
  const waits = [s.storage.waitUntilFresh(), s.storage.waitForRevision(revision)];
  expect(await isPending(Promise.race(waits))).toBe(true);
  await s.store.resumeAfter(Promise.all(waits));
  expect(s.keys()).toEqual(["a"]);
});

describe("rangeAt", () => {
  test.each<[prefix: string, from: string, limit: number, keys: string[], count: number]>([
    ["", "", 0, ["a/1", "a/2", "a/3", "ab/1"], 4],
    ["", "a/2", 0, ["a/2", "a/3", "ab/1"], 3],
    ["a/", "a/", 0, ["a/1", "a/2", "a/3"], 3],
    ["a/", "a/2", 1, ["a/2"], 2],
    ["a/", "a/2", 2, ["a/2", "a/3"], 2],
  ])("reads the past keys with the prefix %j from %j, limit %d", async (...row) => {
    const [prefix, from, limit, keys, count] = row;
    using s = await startStorage();
    let revision = 0;
    for (const key of ["/registry/things2/a", "a/1", "a/2", "a/3", "ab/1"])
      revision = await s.store.put(key, thing(key));
    await s.store.put("a/2", thing("changed"));
    await s.store.put("a/4");
    const latest = await s.store.delete("a/3");
    const { entries, ...page } = await s.storage.rangeAt(
      s.watchCache,
      prefix,
      from,
      revision,
      limit,
    );
    expect(entries.map((entry) => entry.key)).toEqual(keys);
    expect(entries.map((entry) => entry.object.metadata.name)).toEqual(keys);
    expect(page).toEqual({ count, more: count > keys.length, revision: latest });
  });

  test("reads the latest state at revision 0, also with a limit", async () => {
    using s = await startStorage();
    await s.store.put("b");
    const revision = await s.store.put("a");
    expect(await s.storage.rangeAt(s.watchCache, "", "", 0, 1)).toMatchObject({
      entries: [{ key: "a", revision }],
      more: true,
      revision,
    });
  });
});

test("checkRevision rejects a compacted revision with 410, and a future one", async () => {
  using s = await startStorage();
  await s.store.put("a");
  const revision = await s.store.put("a");
  await s.store.compact(revision);
  await s.storage.checkRevision(revision);
  await expect(s.storage.checkRevision(revision - 1)).rejects.toMatchObject({ code: 410 });
  await expect(s.storage.checkRevision(revision + 1)).rejects.toThrow("future revision");
});

test("checkHealth reports the error of a read below the prefix", async () => {
  using s = await startStorage();
  expect(await s.storage.checkHealth(1000)).toBeUndefined();
  const range = spyOn(s.store, "range").mockRejectedValue(new StoreError("timeout", "no leader"));
  expect(await s.storage.checkHealth(1000)).toBe("error getting data from etcd: no leader");
  expect(String(range.mock.calls[0]![0])).toBe("/registry/health");
});

test("an object is outdated only if an encrypting store says so", async () => {
  using plain = await startStorage();
  expect(await plain.storage.isOutdated(plain.watchCache, "old")).toBe(false);
  const isOutdated = async (key: Uint8Array) => String(key) === "/registry/things/old";
  using s = await startStorage({}, Object.assign(new TestStore(), { isOutdated }));
  expect(await s.storage.isOutdated(s.watchCache, "old")).toBe(true);
  expect(await s.storage.isOutdated(s.watchCache, "new")).toBe(false);
});
