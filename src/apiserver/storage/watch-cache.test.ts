import { describe, expect, jest, test } from "bun:test";
import * as fc from "fast-check";
import type { KubeObject } from "../../api/object.ts";
import { messageSchema } from "../../api/schema.ts";
import type { KeyValue } from "../../client/etcd/store-client.ts";
import { realClock } from "../../platform/time/clock.ts";
import { Entry, type WatchCacheEvent } from "./entry.ts";
import { HistoryBudget } from "./history-budget.ts";
import type { IndexTerm } from "./indexes.ts";
import type { ChangeFilter } from "./listeners.ts";
import type { KeySpan } from "./rows.ts";
import { type CacheRange, namespaceKeySpan, WatchCache } from "./watch-cache.ts";

const pod = (namespace: string, name: string, node: string, rv: number) =>
  ({
    metadata: { namespace, name, resourceVersion: String(rv) },
    spec: { nodeName: node },
  }) as unknown as KubeObject;
const nodeOf = (e: Entry) => (e.object as unknown as { spec: { nodeName: string } }).spec.nodeName;
const on = (node: string): IndexTerm => ({ name: "spec.nodeName", indexFunc: nodeOf, value: node });
const watchCache = () => new WatchCache("pods", { "spec.nodeName": nodeOf });

const visited = (b: WatchCache, part: CacheRange) => {
  const found: Entry[] = [];
  b.visit(part, (e) => void found.push(e));
  return found;
};

function load(cache: WatchCache, entry: Entry, revision: number): void {
  const loading = cache.startLoad();
  loading.add(entry);
  loading.commit(revision);
}

const keysOf = (entries: Entry[]): string[] => entries.map((entry) => entry.key);

/** Puts a pod at the next revision after `cache`'s history, or deletes it if it has no node. */
function write(cache: WatchCache, key: string, node?: string, time = 0, bytes = 0) {
  const latest = cache.changesAfter(cache.oldestRevision)!.at(-1)?.revision;
  const revision = (latest ?? cache.oldestRevision) + 1;
  const [namespace = "", name = ""] = key.split("/");
  const object = node === undefined ? undefined : pod(namespace, name, node, revision);
  return cache.apply(key, revision, object, time, bytes)!;
}

const history = (cache: WatchCache): number[] =>
  cache.changesAfter(cache.oldestRevision)!.map((change) => change.revision);

const undecrypted = (key: string): KeyValue => ({
  key: Buffer.from(`/registry/pods/${key}`),
  value: Buffer.from("k8s:enc:"),
  createRevision: 1,
  modRevision: 1,
  version: 1,
  lease: 0n,
  decryptionError: "KMS is down",
});

const schema = messageSchema("k8s.io.api.core.v1.ConfigMap");

test("a change reaches only the listeners for its namespace and its old and new node", () => {
  const b = watchCache();
  load(b, new Entry("a/x", 1, pod("a", "x", "n1", 1)), 1);
  const received: string[] = [];
  const listen = (what: string, concern: ChangeFilter) =>
    b.listen((c) => received.push(`${what} ${c.type}`), concern);
  for (const namespace of ["a", "b"]) {
    listen(`in ${namespace}`, { namespace });
    for (const node of ["n1", "n2", "n3"])
      listen(`on ${node} in ${namespace}`, { namespace, indexTerm: on(node) });
  }
  for (const node of ["n1", "n2", "n3"]) listen(`on ${node}`, { indexTerm: on(node) });
  listen("all", {});
  b.apply("a/x", 2, pod("a", "x", "n2", 2), 0);
  expect(received.sort()).toEqual([
    "all MODIFIED",
    "in a MODIFIED",
    "on n1 MODIFIED",
    "on n1 in a MODIFIED",
    "on n2 MODIFIED",
    "on n2 in a MODIFIED",
  ]);
});

test("a deletion carries the last state under its own revision", () => {
  const b = watchCache();
  load(b, new Entry("a/x", 1, pod("a", "x", "n", 1)), 1);
  const change = b.apply("a/x", 7, undefined, 0)!;
  expect([change.type, change.revision, change.entry.revision]).toEqual(["DELETED", 7, 7]);
  expect(change.entry.object.metadata).toEqual({ namespace: "a", name: "x", resourceVersion: "7" });
  expect(b.size).toBe(0);
  expect(b.apply("a/x", 8, undefined, 0)).toBeUndefined();
});

test("each change has its type and the state before it, and updates size and generation", () => {
  const b = watchCache();
  const steps = ["n1", "n2", undefined, "n3"].map((node) => {
    const { generation } = b;
    const { type, before } = write(b, "a/x", node);
    expect(b.generation).toBeGreaterThan(generation);
    return [type, before && nodeOf(before), b.size, b.count({ from: "" })];
  });
  expect(steps).toEqual([
    ["ADDED", undefined, 1, 1],
    ["MODIFIED", "n1", 1, 1],
    ["DELETED", "n2", 0, 0],
    ["ADDED", undefined, 1, 1],
  ]);
});

test("reset leaves nothing of the contents and the history before it", () => {
  const b = watchCache();
  for (let i = 0; i < 101; i++) write(b, "a/old", "n1");
  write(b, "a/kept", "n1");
  write(b, "a/old", undefined, 80_000);
  b.unreadable.set("a/secret", undecrypted("a/secret"));
  load(b, new Entry("a/kept", 150, pod("a", "kept", "n2", 150)), 200);
  expect([keysOf(b.all()), b.size, b.count({ from: "" })]).toEqual([["a/kept"], 1, 1]);
  expect([b.byIndex("spec.nodeName", "n1"), b.unreadable.size]).toEqual([[], 0]);
  expect([b.changesAfter(199), b.changesAfter(200)]).toEqual([undefined, []]);
  write(b, "a/new", "n1");
  expect(history(b)).toEqual([201]);
  const { generation } = b;
  b.startLoad().commit(300);
  expect([b.generation > generation, b.get("a/kept")]).toEqual([true, undefined]);
});

test.each<[KeySpan | undefined, boolean]>([
  [undefined, true],
  [{ from: "b/x" }, true],
  [{ from: "b/y" }, false],
  [{ from: "", end: "b/x" }, false],
  [namespaceKeySpan("a"), false],
  [namespaceKeySpan("b"), true],
])("with b/x undecrypted, a read of %j fails: %p", (span, fails) => {
  const b = watchCache();
  b.checkReadable(span);
  b.unreadable.set("b/x", undecrypted("b/x"));
  const check = expect(() => b.checkReadable(span));
  if (fails) check.toThrow('unable to transform key "/registry/pods/b/x": KMS is down');
  else check.not.toThrow();
});

describe("visit", () => {
  function filled(): WatchCache {
    const b = watchCache();
    for (const key of ["a/1", "a/2", "a/3", "b/1", "b/2"]) write(b, key, "n1");
    write(b, "b/3", "n2");
    write(b, "c/1", "n2");
    return b;
  }

  test("passes over deleted objects, and ends when the visitor returns false", () => {
    const b = filled();
    write(b, "a/1");
    const keys: string[] = [];
    b.visit({ from: "" }, ({ key }) => keys.push(key) < 2);
    expect([keys, b.scannedCount]).toEqual([["a/2", "a/3"], 3]);
  });

  test.each<[string | undefined, string[], string[]]>([
    [undefined, ["n2"], ["b/3", "c/1"]],
    [undefined, ["n1", "n2"], ["b/3", "c/1"]],
    [undefined, ["n2", "n1"], ["b/3", "c/1"]],
    ["a", ["n1", "n2"], []],
    ["b", ["n1"], ["b/1", "b/2"]],
  ])("in the namespace %p scans the smallest index among %j", (namespace, nodes, keys) => {
    const b = filled();
    const range = { ...namespaceKeySpan(namespace), indexTerms: nodes.map(on) };
    expect([keysOf(visited(b, range)), b.scannedCount]).toEqual([keys, keys.length]);
  });

  test("keeps an index that it has built until that is unused for five minutes", () => {
    const b = filled();
    const indexFunc = jest.fn(nodeOf);
    const isRebuiltAt = (now: number): boolean => {
      indexFunc.mockClear();
      b.expire(now);
      b.dropCaches(now);
      visited(b, { from: "", indexTerms: [{ name: "made", indexFunc, value: "n1" }] });
      return indexFunc.mock.calls.length > 0;
    };
    expect([0, 300_000, 600_000, 900_001].map(isRebuiltAt)).toEqual([true, false, false, true]);
  });
});

describe("history", () => {
  test("returns the changes after a revision, and reports when they have been evicted", () => {
    const b = watchCache();
    b.startLoad().commit(10);
    for (let rv = 11; rv <= 20; rv++) b.apply(`a/p${rv}`, rv, pod("a", `p${rv}`, "n", rv), 0);
    expect(b.changesAfter(17)?.map((c) => c.revision)).toEqual([18, 19, 20]);
    expect(b.changesAfter(10)).toHaveLength(10);
    expect(b.changesAfter(20)).toEqual([]);
    expect(b.changesAfter(9)).toBeUndefined();
  });

  test("forgets what is older than 75 s, but keeps a hundred changes", () => {
    const b = watchCache();
    b.startLoad().commit(0);
    for (let rv = 1; rv <= 300; rv++) b.apply("a/p", rv, pod("a", "p", "n", rv), 0);
    expect(b.changesAfter(0)).toHaveLength(300);
    b.apply("a/p", 301, pod("a", "p", "n", 301), 80_000);
    expect(b.oldestRevision).toBe(201);
    expect(b.changesAfter(201)).toHaveLength(100);
    expect(b.changesAfter(200)).toBeUndefined();
  });

  test("keeps a change for exactly 75 s", () => {
    const b = watchCache();
    for (let i = 0; i < 101; i++) write(b, "a/x", "n", 1000);
    b.expire(76_000);
    expect(b.oldestRevision).toBe(0);
    b.expire(76_001);
    expect(b.oldestRevision).toBe(1);
  });

  test("keeps at most 50,000 changes", () => {
    const b = new WatchCache("pods");
    const object = pod("a", "x", "n", 1);
    for (let rv = 1; rv <= 50_001; rv++) b.apply("a/x", rv, object, 0);
    expect(b.oldestRevision).toBe(1);
  });

  test("stays whole while thousands of changes pass through it", () => {
    const b = new WatchCache("pods");
    const object = pod("a", "x", "n", 1);
    for (let rv = 1; rv <= 2500; rv++) b.apply("a/x", rv, object, rv * 1000);
    expect(history(b)).toEqual(Array.from({ length: 100 }, (_, i) => 2401 + i));
  });

  test("keeps within its limit of bytes, but never drops the last change", () => {
    const b = new WatchCache("pods", {}, new HistoryBudget(100));
    const histories = [60, 40, 1, 500, 50, 50].map((bytes, i) => {
      write(b, `a/${i}`, "n", 0, bytes);
      return history(b);
    });
    expect(histories).toEqual([[1], [1, 2], [2, 3], [4], [5], [5, 6]]);
  });

  test.each<[string, (cache: WatchCache) => void]>([
    ["reset", (cache) => cache.startLoad().commit(10)],
    ["dropHistory", (cache) => cache.dropHistory(10)],
  ])("starts again after %s, with its whole limit of bytes", (_, discard) => {
    const b = new WatchCache("pods", {}, new HistoryBudget(100));
    for (let i = 0; i < 3; i++) write(b, "a/x", "n", 0, 50);
    discard(b);
    expect([b.changesAfter(9), b.changesAfter(10)]).toEqual([undefined, []]);
    for (let i = 0; i < 2; i++) write(b, "a/x", "n", 0, 50);
    expect(history(b)).toEqual([11, 12]);
    write(b, "a/x", "n", 0, 50);
    expect(history(b)).toEqual([12, 13]);
  });

  test("shares its limit of bytes with other collections, and the largest gives way", () => {
    const budget = new HistoryBudget(100);
    const busy = new WatchCache("configmaps", {}, budget);
    const quiet = new WatchCache("pods", {}, budget);
    write(quiet, "a/x", "n", 0, 10);
    for (let i = 0; i < 10; i++) write(busy, "a/x", "n", 0, 30);
    expect([history(quiet).length, history(busy).length]).toEqual([1, 3]);
    write(quiet, "a/x", "n", 0, 10);
    expect([history(quiet).length, history(busy).length]).toEqual([2, 2]);
  });

  test("has 128 MiB by default", () => {
    const b = watchCache();
    for (let i = 0; i < 200; i++) write(b, "a/x", "n", 0, 2 ** 20);
    expect(history(b)).toHaveLength(128);
  });

  test("counts the object that a deletion keeps", () => {
    const b = new WatchCache("pods", {}, new HistoryBudget(100));
    for (let i = 0; i < 10; i++) write(b, `a/${i}`, "n", 0, 50);
    for (let i = 0; i < 10; i++) write(b, `a/${i}`);
    expect(history(b)).toEqual([19, 20]);
  });

  test("never starts earlier after dropHistory", () => {
    const b = watchCache();
    b.startLoad().commit(10);
    b.dropHistory(5);
    expect(b.oldestRevision).toBe(10);
  });

  test("frees a deleted object, and an old index value, with their last change", () => {
    const b = watchCache();
    write(b, "a/deleted", "n1");
    write(b, "a/deleted");
    write(b, "a/moved", "n1");
    write(b, "a/moved", "n2");
    write(b, "a/moved", "n3");
    write(b, "b/other", "n3");
    b.dropHistory(6);
    for (const node of ["n1", "n2"]) visited(b, { from: "", indexTerms: [on(node)] });
    expect(b.scannedCount).toBe(0);
    expect(keysOf(visited(b, { from: "" }))).toEqual(["a/moved", "b/other"]);
    expect([b.scannedCount, b.count({ from: "" })]).toEqual([2, 2]);
    write(b, "a/deleted", "n1");
    expect(keysOf(b.all())).toEqual(["a/deleted", "a/moved", "b/other"]);
  });

  test("frees an old index value while the object has later changes", () => {
    const b = new WatchCache("pods", { "spec.nodeName": nodeOf }, new HistoryBudget(1));
    for (const node of ["n1", "n2", "n3", "n4"]) write(b, "a/x", node, 0, 1);
    write(b, "a/y", "n5");
    const scanned = ["n1", "n2", "n3", "n4"].map((node) =>
      keysOf(visited(b, { from: "", indexTerms: [on(node)] })),
    );
    expect(scanned).toEqual([[], [], ["a/x"], ["a/x"]]);
  });
});

test("replaying the changes gives the same result as a list, by every index", async () => {
  const step = fc.record({
    ns: fc.constantFrom("a", "b"),
    name: fc.constantFrom("p", "q", "r"),
    node: fc.constantFrom("n1", "n2", ""),
    gone: fc.boolean(),
  });
  await fc.assert(
    fc.property(
      fc.array(step, { maxLength: 60 }),
      fc.integer({ min: 0, max: 59 }),
      (steps, from) => {
        const b = watchCache();
        b.startLoad().commit(0);
        const mirror = new Map<string, Entry>();
        const apply = (c: WatchCacheEvent) =>
          void (c.type === "DELETED"
            ? mirror.delete(c.entry.key)
            : mirror.set(c.entry.key, c.entry));
        steps.forEach((s, i) => {
          if (i === Math.min(from, steps.length - 1)) {
            for (const e of b.all()) mirror.set(e.key, e);
            b.listen(apply);
          }
          b.apply(
            `${s.ns}/${s.name}`,
            i + 1,
            s.gone ? undefined : pod(s.ns, s.name, s.node, i + 1),
            i,
          );
        });
        const sorted = [...mirror.values()].sort((x, y) => (x.key < y.key ? -1 : 1));
        if (steps.length) expect(b.all()).toEqual(sorted);
        for (const ns of ["a", "b"])
          expect(b.inNamespace(ns)).toEqual(
            sorted.filter((e) => e.object.metadata.namespace === ns),
          );
        for (const node of ["n1", "n2", ""])
          expect(b.byIndex("spec.nodeName", node)).toEqual(
            sorted.filter((e) => nodeOf(e) === node),
          );
      },
    ),
  );
});

test("history expires even without new changes", () => {
  const b = watchCache();
  b.startLoad().commit(0);
  for (let rv = 1; rv <= 5000; rv++) b.apply("a/x", rv, pod("a", "x", "n", rv), 0);
  expect(b.changesAfter(1)).toHaveLength(4999);
  b.expire(74_000);
  expect(b.changesAfter(1)).toHaveLength(4999);
  b.expire(76_000);
  expect(b.changesAfter(1)).toBeUndefined();
  expect(b.changesAfter(b.oldestRevision)).toHaveLength(100);
});

test("old revisions drop their cached encodings, and the current one keeps them", () => {
  const b = watchCache();
  b.startLoad().commit(0);
  const old = b.apply("a/x", 1, pod("a", "x", "n", 1), 0)!.entry;
  const current = b.apply("a/x", 2, pod("a", "x", "n", 2), 0)!.entry;
  const [first, second] = [old.json(schema), current.json(schema)];
  b.dropCaches(74_000);
  expect(old.json(schema)).toBe(first);
  b.dropCaches(76_000);
  expect(old.json(schema)).not.toBe(first);
  expect(old.json(schema)).toEqual(first);
  expect(current.json(schema)).toBe(second);
});

test("a deleted object and its last state drop their encodings after 75 s", () => {
  const b = watchCache();
  load(b, new Entry("a/x", 1, pod("a", "x", "n", 1)), 1);
  const { entry, before } = write(b, "a/x", undefined, 1000);
  const states = [entry, before!];
  const encodings = states.map((state) => state.json(schema));
  const kept = () => states.map((state, i) => state.json(schema) === encodings[i]);
  b.dropCaches(76_000);
  expect(kept()).toEqual([true, true]);
  b.dropCaches(76_001);
  expect(kept()).toEqual([false, false]);
});

test("every retained revision can be listed, from any key and by index", async () => {
  const step = fc.record({
    ns: fc.constantFrom("a", "a-b", "b"),
    name: fc.constantFrom("p", "q", "r"),
    node: fc.constantFrom("n1", "n2"),
    gone: fc.boolean(),
  });
  // This index is built on demand, at a random step.
  const made = (node: string): IndexTerm => ({ ...on(node), name: "made" });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 250 }), fc.nat(), (steps, first) => {
      const b = watchCache();
      b.startLoad().commit(0);
      const then: Entry[][] = [[]];
      steps.forEach((s, i) => {
        const key = `${s.ns}/${s.name}`;
        // Changes beyond the newest hundred are kept only for a limited time.
        b.apply(key, i + 1, s.gone ? undefined : pod(s.ns, s.name, s.node, i + 1), i * 1000);
        then.push(b.all());
        if (i === first % steps.length) visited(b, { from: "", indexTerms: [made("n1")] });
      });
      for (let revision = b.oldestRevision; revision < then.length; revision++)
        for (const part of [
          { from: "" },
          namespaceKeySpan("a"),
          { from: "a/q" },
          { from: "a-b/r\0", end: "b/q" },
        ]) {
          const inPart = then[revision]!.filter(
            (e) => e.key >= part.from && (!("end" in part) || e.key < part.end!),
          );
          expect(visited(b, { ...part, revision })).toEqual(inPart);
          expect(b.count({ ...part, revision })).toBe(inPart.length);
          for (const term of [on("n1"), made("n2")])
            expect(
              visited(b, { ...part, revision, indexTerms: [term] }).filter(
                (e) => nodeOf(e) === term.value,
              ),
            ).toEqual(inPart.filter((e) => nodeOf(e) === term.value));
        }
    }),
    { numRuns: 30 },
  );
});

test("a slow index is built in timed slices by several lookups, which see the changes between them", () => {
  const b = new WatchCache("pods");
  const size = 5000;
  for (let i = 0; i < size; i++) b.apply(`a/${i}`, i + 1, pod("a", `${i}`, "other", i + 1), 0);
  let calls = 0;
  using _clock = jest.spyOn(realClock, "elapsed").mockImplementation(() => calls / 100);
  const indexFunc = (entry: Entry): string | undefined => {
    calls++;
    return nodeOf(entry);
  };
  const indexTerms = [{ name: "node", indexFunc, value: "n" }];
  const wanted = new Set<string>();
  for (const key of ["a/0", `a/${size - 1}`, "a/1", "a/new"]) {
    write(b, key, "n");
    wanted.add(key);
    calls = 0;
    const found = visited(b, { from: "", indexTerms }).filter((entry) => nodeOf(entry) === "n");
    expect(new Set(keysOf(found))).toEqual(wanted);
    expect(calls).toBeLessThan(2100);
  }
  expect(visited(b, { from: "", indexTerms })).toHaveLength(4);
});

test("a load indexes each object as it arrives, and shows none before it is committed", () => {
  const indexFunc = jest.fn(nodeOf);
  const cache = new WatchCache("pods", { node: indexFunc });
  write(cache, "a/old", "n");
  const loading = cache.startLoad();
  for (const name of ["x", "y"]) loading.add(new Entry(`a/${name}`, 5, pod("a", name, "n", 5)));
  const contents = () => [cache.size, keysOf(cache.all()), keysOf(cache.byIndex("node", "n"))];
  expect(contents()).toEqual([1, ["a/old"], ["a/old"]]);
  indexFunc.mockClear();
  loading.commit(7);
  expect(indexFunc).not.toHaveBeenCalled();
  expect(contents()).toEqual([2, ["a/x", "a/y"], ["a/x", "a/y"]]);
  expect([cache.oldestRevision, history(cache)]).toEqual([7, []]);
});
