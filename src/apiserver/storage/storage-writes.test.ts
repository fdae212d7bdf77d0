// Writes, which must never overwrite a change that they have not seen.
import { afterEach, describe, expect, jest, spyOn, test } from "bun:test";
import { StoreError } from "../../client/etcd/store-client.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { AUTHOR_KEY, parseAuthor } from "./author.ts";
import type { Entry } from "./entry.ts";
import { TxnPartConflict } from "./errors.ts";
import type { UpdateAction } from "./storage.ts";
import {
  isPending,
  newStorage,
  PROTOBUF,
  startStorage,
  type TestStorage,
  thing,
} from "./testing.ts";
import type { TxnPart } from "./txn-part.ts";

afterEach(() => void jest.useRealTimers());

const nameOf = (entry: Entry | undefined): string | undefined => entry?.object.metadata.name;

const createAll = ({ storage, watchCache }: TestStorage, keys: string[]): Promise<void> =>
  storage.createAll(keys.map((key) => ({ watchCache, key, object: thing(key) })));

/** The ways to store `thing("a")` under the key a. */
const writes: [string, (s: TestStorage) => Promise<unknown>][] = [
  ["create", (s) => s.storage.create(s.watchCache, "a", thing("a"))],
  ["createAll", (s) => createAll(s, ["a"])],
  ["update", (s) => s.storage.update(s.watchCache, "a", () => ({ put: thing("a") }))],
];

describe.each(writes)("%s", (_, write) => {
  test("stores JSON by default, and responds only once the cache has the write", async () => {
    using s = await startStorage();
    s.store.pauseWatch();
    const writing = write(s);
    expect(await isPending(writing)).toBe(true);
    expect(await s.store.object("a")).toEqual(thing("a"));
    await s.store.resumeAfter(writing);
    expect(s.keys()).toEqual(["a"]);
  });

  test("succeeds after 3 s if the watch is stuck", async () => {
    jest.useFakeTimers();
    using s = await startStorage();
    s.store.pauseWatch();
    const writing = write(s);
    await nextTurn();
    jest.advanceTimersByTime(3000);
    expect(await isPending(writing)).toBe(false);
  });

  test.each(["before start", "after stop"])("does not wait for the cache %s", async (when) => {
    using s = when === "before start" ? newStorage() : await startStorage();
    if (when === "after stop") s.storage.stop();
    expect(await isPending(write(s))).toBe(false);
  });

  test("maps etcd's error to a status, and does not keep the failed write's object", async () => {
    using s = await startStorage({ mediaType: PROTOBUF });
    spyOn(s.store, "txn").mockRejectedValueOnce(new StoreError("busy", "too many requests"));
    await expect(write(s)).rejects.toMatchObject({ code: 429 });
    const decode = spyOn(s.protobuf, "decode");
    await s.storage.waitForRevision(await s.store.put("a", `k8s\0${JSON.stringify(thing("a"))}`));
    expect(decode).toHaveBeenCalledTimes(1);
  });

  test("records the API server as the author, only if there is a history", async () => {
    for (const recordsAuthors of [true, false]) {
      using s = await startStorage({ recordsAuthors });
      await write(s);
      const author = await s.store.read(`/registry/${AUTHOR_KEY}`);
      expect(author && parseAuthor(author.value)?.user).toBe(
        recordsAuthors ? "system:apiserver" : undefined,
      );
    }
  });
});

test("a write records its author in the same transaction, except for an Event", async () => {
  using s = await startStorage({ recordsAuthors: true });
  const { storage, watchCache } = s;
  const as = (name: string) => ({ user: { name, groups: [] } });
  const lastAuthor = async () => {
    const { value, modRevision } = (await s.store.read(`/registry/${AUTHOR_KEY}`))!;
    return [parseAuthor(value)?.user, modRevision];
  };
  const created = await storage.create(watchCache, "a", thing("a"), 0, undefined, as("creator"));
  expect(await lastAuthor()).toEqual(["creator", created!.revision]);
  const { entry } = await storage.updateAs(as("deleter"), watchCache, "a", () => ({
    delete: true,
  }));
  await storage.create(storage.addWatchCache("events"), "a", thing("a"));
  expect(await lastAuthor()).toEqual(["deleter", entry!.revision]);
});

test("a delete goes without its author if etcd is full, and an update fails", async () => {
  using s = await startStorage({ recordsAuthors: true });
  const { storage, watchCache, store } = s;
  await storage.create(watchCache, "a", thing("a"));
  const txn = store.txn.bind(store);
  spyOn(store, "txn").mockImplementation((compare, ops, otherwise) =>
    ops.some(({ type }) => type === "put")
      ? Promise.reject(new StoreError("no-space", "etcdserver: mvcc: database space exceeded"))
      : txn(compare, ops, otherwise),
  );
  await expect(storage.update(watchCache, "a", () => ({ put: thing("b") }))).rejects.toThrow(
    "space exceeded",
  );
  expect((await storage.update(watchCache, "a", () => ({ delete: true }))).deleted).toBe(true);
  expect(await store.read("a")).toBeUndefined();
});

test("a write returns what it wrote, even if the cache has a later change by then", async () => {
  using s = await startStorage();
  s.store.pauseWatch();
  const creating = s.storage.create(s.watchCache, "a", thing("mine"));
  await nextTurn();
  const revision = (await s.store.put("a", thing("theirs"))) - 1;
  expect(await s.store.resumeAfter(creating)).toMatchObject({
    key: "a",
    revision,
    object: { metadata: { name: "mine", resourceVersion: String(revision) } },
  });
});

test("another server's write is not taken for one that is in flight for the same key", async () => {
  using s = await startStorage();
  s.store.pauseWatch();
  await s.store.put("a", thing("theirs"));
  const names: unknown[] = [];
  s.watchCache.listen(({ entry }) => names.push(nameOf(entry)));
  await s.store.resumeAfter(s.storage.update(s.watchCache, "a", () => ({ put: thing("mine") })));
  expect(names).toEqual(["theirs", "mine"]);
});

test("create leaves an existing key alone, even one that the cache lacks", async () => {
  using s = await startStorage();
  s.store.pauseWatch();
  await s.store.put("a", thing("theirs"));
  expect(await s.storage.create(s.watchCache, "a", thing("mine"))).toBeUndefined();
  expect(await s.store.object("a")).toEqual(thing("theirs"));
});

describe("createAll", () => {
  test.each([
    [0, []],
    [100, [100]],
    [201, [100, 100, 1]],
  ])("writes %d objects in transactions of %j", async (count, sizes) => {
    using s = await startStorage();
    const txn = spyOn(s.store, "txn");
    const keys = Array.from({ length: count }, (_, i) => String(1000 + i));
    await createAll(s, keys);
    expect(txn.mock.calls.map(([, ops]) => ops.length)).toEqual(sizes);
    expect(s.keys()).toEqual(keys);
  });

  test("leaves existing objects alone, and creates the others", async () => {
    using s = await startStorage();
    await s.store.put("b", thing("theirs"));
    await createAll(s, ["a", "b", "c"]);
    expect(s.watchCache.all().map(nameOf)).toEqual(["a", "theirs", "c"]);
  });
});

describe("update", () => {
  /** Starts a storage whose cache shows the key a as "cached", and gets no further event. */
  async function lagging() {
    const s = await startStorage();
    await s.storage.waitForRevision(await s.store.put("a", thing("cached")));
    s.store.pauseWatch();
    const seen: (string | undefined)[] = [];
    const update = (change: (name: string | undefined) => UpdateAction, key = "a") =>
      s.store.resumeAfter(
        s.storage.update(s.watchCache, key, async (current) => {
          seen.push(nameOf(current));
          return change(nameOf(current));
        }),
      );
    return { ...s, seen, update };
  }

  const reject = (name: string | undefined): never => {
    throw new Error(`rejected ${name}`);
  };

  test("of a cached object takes one request", async () => {
    using s = await lagging();
    const requests = [spyOn(s.store, "range"), spyOn(s.store, "txn")];
    const result = await s.update((name) => ({ put: thing(`${name}+`) }));
    expect(result).toEqual({ entry: s.watchCache.get("a"), changed: true, deleted: false });
    expect(nameOf(result.entry)).toBe("cached+");
    expect(requests.map((request) => request.mock.calls.length)).toEqual([0, 1]);
  });

  test("starts again from the stored object after a conflict, without waiting for the cache", async () => {
    using s = await lagging();
    await s.store.put("a", thing("newer"));
    const range = spyOn(s.store, "range");
    await s.update((name) => ({ put: thing(`${name}+`) }));
    expect(s.seen).toEqual(["cached", "newer"]);
    expect(await s.store.object("a")).toEqual(thing("newer+"));
    expect(range).not.toHaveBeenCalled();
  });

  test("reads a key from etcd if the cache lacks it", async () => {
    using s = await lagging();
    await s.store.put("b");
    await s.update((name) => ({ put: thing(`${name}+`) }), "b");
    expect(s.seen).toEqual(["b"]);
  });

  test("does not overwrite a key that is created after it was found absent", async () => {
    using s = await lagging();
    await s.update((name) => {
      if (!name) void s.store.put("b", thing("theirs"));
      return { put: thing(`${name}+`) };
    }, "b");
    expect(await s.store.object("b")).toEqual(thing("theirs+"));
  });

  test("that deletes returns the last state with the revision of the deletion", async () => {
    using s = await lagging();
    const revision = (await s.store.put("a", { kind: "Thing", ...thing("newer") })) + 1;
    const { entry, ...outcome } = await s.update(() => ({ delete: true }));
    expect([s.seen, outcome]).toEqual([["cached", "newer"], { changed: true, deleted: true }]);
    expect(entry).toMatchObject({
      key: "a",
      revision,
      object: { kind: "Thing", metadata: { name: "newer", resourceVersion: String(revision) } },
    });
    expect([await s.store.read("a"), s.keys()]).toEqual([undefined, []]);
  });

  test("that deletes a key that is gone changes nothing", async () => {
    using s = await lagging();
    await s.store.delete("a");
    const result = await s.update(() => ({ delete: true }));
    expect(result).toEqual({ entry: undefined, changed: false, deleted: false });
    expect(s.seen).toEqual(["cached", undefined]);
  });

  describe.each<[string, string, (s: TestStorage) => unknown, (string | undefined)[]]>([
    ["current", "a", () => {}, ["cached"]],
    ["stale", "a", (s) => s.store.put("a", thing("newer")), ["cached", "newer"]],
    ["deleted", "a", (s) => s.store.delete("a"), ["cached", undefined]],
    ["absent", "b", () => {}, [undefined]],
  ])("of an object that is %s in the cache", (_, key, prepare, seen) => {
    test("fails only for the stored object", async () => {
      using s = await lagging();
      await prepare(s);
      await expect(s.update(reject, key)).rejects.toThrow(`rejected ${seen.at(-1)}`);
      expect(s.seen).toEqual(seen);
    });

    test("is skipped only for the stored object", async () => {
      using s = await lagging();
      await prepare(s);
      const txn = spyOn(s.store, "txn");
      const { entry, ...outcome } = await s.update(() => ({ keep: true }), key);
      expect([s.seen, nameOf(entry)]).toEqual([seen, seen.at(-1)]);
      expect(outcome).toEqual({ changed: false, deleted: false });
      expect(txn).not.toHaveBeenCalled();
    });
  });

  type Change = (name: string | undefined) => UpdateAction;
  const keep: Change = () => ({ keep: true });

  describe.each([
    ["fails", reject],
    ["is skipped", keep],
  ])("that %s for an object from etcd does not read it again", (_, last: Change) => {
    test.each<[string, string, Change]>([
      ["a miss", "b", keep],
      ["a failure", "a", reject],
      ["a skip", "a", keep],
      ["a conflict", "a", () => ({ delete: true })],
    ])("after %s in the cache", async (_, key, first) => {
      using s = await lagging();
      await s.store.put(key, thing("newer"));
      const range = spyOn(s.store, "range");
      const change: Change = (name) => {
        if (name === "cached") return first(name);
        range.mockClear();
        return last(name);
      };
      await Promise.allSettled([s.update(change, key)]);
      expect(s.seen.at(-1)).toBe("newer");
      expect(range).not.toHaveBeenCalled();
    });
  });
});

describe("a txnPart", () => {
  test("commits with a create, or not at all", async () => {
    using s = await startStorage();
    const { storage, watchCache, store } = s;
    const create = (key: string, part: TxnPart) =>
      storage.create(watchCache, key, thing(key), undefined, part);
    const claim = (key: string, owner: string) => storage.txnPart(watchCache, key, 0, thing(owner));
    const created = await create("a", claim("ip", "a"));
    expect((await store.read("ip"))?.modRevision).toBe(created!.revision);
    await expect(create("b", claim("ip", "b"))).rejects.toBeInstanceOf(TxnPartConflict);
    expect(await create("a", claim("other-ip", "a"))).toBeUndefined();
    expect(watchCache.all().map((entry) => [entry.key, nameOf(entry)])).toEqual([
      ["a", "a"],
      ["ip", "a"],
    ]);
  });

  test("can compare a value, and delete its key", async () => {
    using s = await startStorage();
    const { storage, watchCache } = s;
    await storage.create(watchCache, "ip", thing("held"));
    const release = (holder: string) =>
      storage.create(
        watchCache,
        "a",
        thing("a"),
        0,
        storage.txnPart(watchCache, "ip", thing(holder), undefined),
      );
    await expect(release("other")).rejects.toBeInstanceOf(TxnPartConflict);
    await release("held");
    expect(s.keys()).toEqual(["a"]);
  });

  test.each([
    ["its own key, it waits for the cache", "quota", 1],
    ["the object, it does not wait", "a", 2],
  ])("is built again after a conflict: on %s", async (_, changed, attempts) => {
    using s = await startStorage();
    const { storage, watchCache, store } = s;
    await createAll(s, ["a", "quota"]);
    store.pauseWatch();
    await store.put(changed);
    const change = jest.fn((): UpdateAction => {
      const { revision } = watchCache.get("quota")!;
      // Without the wait, the retries would never leave the event loop.
      if (change.mock.calls.length > 2) throw new Error("too many attempts");
      return {
        delete: true,
        txnPart: storage.txnPart(watchCache, "quota", revision, thing("used")),
      };
    });
    const updating = storage.update(watchCache, "a", change);
    await isPending(updating);
    expect(change).toHaveBeenCalledTimes(attempts);
    await store.resumeAfter(updating);
    expect(watchCache.all().map(nameOf)).toEqual(["used"]);
  });
});

describe.each<[string, (s: TestStorage, key: string, ttl?: number) => Promise<unknown>]>([
  ["create", (s, key, ttl) => s.storage.create(s.watchCache, key, thing(key), ttl)],
  [
    "update",
    (s, key, ttl) => s.storage.update(s.watchCache, key, () => ({ put: thing(key), ttl })),
  ],
])("%s with a TTL", (_, write) => {
  test("shares a lease that outlasts the TTL by --lease-reuse-duration-seconds", async () => {
    using s = await startStorage({ leaseReuse: 7 });
    const grant = spyOn(s.store, "leaseGrant");
    await write(s, "a", 3600);
    await write(s, "b", 3600);
    await write(s, "forever");
    expect(grant.mock.calls).toEqual([[3607]]);
    await s.store.leaseRevoke((await s.store.read("a"))!.lease);
    await s.storage.waitUntilFresh();
    expect(s.keys()).toEqual(["forever"]);
  });

  test("gets a new lease only after etcd has lost the old one", async () => {
    using s = await startStorage();
    const grant = spyOn(s.store, "leaseGrant");
    await write(s, "a", 3600);
    const lookalike = Object.assign(new Error("not from etcd"), { reason: "lease-not-found" });
    for (const error of [new StoreError("timeout", "request timed out"), lookalike]) {
      spyOn(s.store, "txn").mockRejectedValueOnce(error);
      await expect(write(s, "b", 3600)).rejects.toThrow(error.message);
    }
    await s.store.leaseRevoke((await s.store.read("a"))!.lease);
    await expect(write(s, "b", 3600)).rejects.toThrow("lease not found");
    await write(s, "b", 3600);
    expect(grant).toHaveBeenCalledTimes(2);
  });
});

describe("deleteUnreadable", () => {
  test.each([
    ["no value", undefined, false, "absent", false],
    ["an object", JSON.stringify(thing("a")), false, "readable", true],
    ["an object in a dry run", JSON.stringify(thing("a")), true, "readable", true],
    ["a corrupt value", "{", false, "unreadable", false],
    ["an encrypted value", "k8s:enc:secret", false, "unreadable", false],
    ["a corrupt value in a dry run", "{", true, "unreadable", true],
  ] as const)("reports %s", async (_, value, isDryRun, state, isKept) => {
    using s = await startStorage();
    if (value) await s.store.put("a", value);
    expect(await s.storage.deleteUnreadable(s.watchCache, "a", isDryRun, async () => true)).toBe(
      state,
    );
    expect((await s.store.read("a")) !== undefined).toBe(isKept);
  });

  test("keeps a value that is repaired meanwhile", async () => {
    using s = await startStorage();
    await s.store.put("a", "{");
    spyOn(s.store, "txn").mockImplementationOnce(async (...request) => {
      await s.store.put("a");
      return s.store.txn(...request);
    });
    expect(await s.storage.deleteUnreadable(s.watchCache, "a", false, async () => true)).toBe(
      "readable",
    );
    expect(await s.store.object("a")).toEqual(thing("a"));
  });

  test("responds only once lists work again", async () => {
    using s = await startStorage();
    await s.storage.waitForRevision(await s.store.put("a", "k8s:enc:secret"));
    s.store.pauseWatch();
    const deleting = s.storage.deleteUnreadable(s.watchCache, "a", false, async () => true);
    expect(await isPending(deleting)).toBe(true);
    await s.store.resumeAfter(deleting);
    expect(() => s.watchCache.checkReadable()).not.toThrow();
  });
});
