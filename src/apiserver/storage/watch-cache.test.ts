import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import type { KubeObject } from "../../api/object.ts";
import { messageSchema } from "../../api/schema.ts";
import { Entry, type WatchCacheEvent } from "./entry.ts";
import type { IndexTerm } from "./indexes.ts";
import type { ChangeFilter } from "./listeners.ts";
import { type CacheRange, namespaceKeySpan, WatchCache } from "./watch-cache.ts";

const pod = (namespace: string, name: string, node: string, rv: number) =>
  ({
    metadata: { namespace, name, resourceVersion: String(rv) },
    spec: { nodeName: node },
  }) as unknown as KubeObject;
const nodeOf = (e: Entry) => (e.object as unknown as { spec: { nodeName: string } }).spec.nodeName;
const on = (node: string): IndexTerm => ({ name: "spec.nodeName", indexFunc: nodeOf, value: node });
const watchCache = () => new WatchCache("pods", { "spec.nodeName": nodeOf });

const schema = messageSchema("k8s.io.api.core.v1.ConfigMap");

test("a change reaches only the listeners for its namespace and its old and new node", () => {
  const b = watchCache();
  b.reset([new Entry("a/x", 1, pod("a", "x", "n1", 1))], 1);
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
  b.reset([new Entry("a/x", 1, pod("a", "x", "n", 1))], 1);
  const change = b.apply("a/x", 7, undefined, 0)!;
  expect(change.type).toBe("DELETED");
  expect(change.entry.object.metadata).toEqual({ namespace: "a", name: "x", resourceVersion: "7" });
  expect(b.size).toBe(0);
  expect(b.apply("a/x", 8, undefined, 0)).toBeUndefined();
});

describe("history", () => {
  test("returns the changes after a revision, and reports when they have been evicted", () => {
    const b = watchCache();
    b.reset([], 10);
    for (let rv = 11; rv <= 20; rv++) b.apply(`a/p${rv}`, rv, pod("a", `p${rv}`, "n", rv), 0);
    expect(b.changesAfter(17)?.map((c) => c.revision)).toEqual([18, 19, 20]);
    expect(b.changesAfter(10)).toHaveLength(10);
    expect(b.changesAfter(20)).toEqual([]);
    expect(b.changesAfter(9)).toBeUndefined();
  });

  test("forgets what is older than 75 s, but keeps a hundred changes", () => {
    const b = watchCache();
    b.reset([], 0);
    for (let rv = 1; rv <= 300; rv++) b.apply("a/p", rv, pod("a", "p", "n", rv), 0);
    expect(b.changesAfter(0)).toHaveLength(300);
    b.apply("a/p", 301, pod("a", "p", "n", 301), 80_000);
    expect(b.oldestRevision).toBe(201);
    expect(b.changesAfter(201)).toHaveLength(100);
    expect(b.changesAfter(200)).toBeUndefined();
  });
});

test("replaying the changes gives the same result as a list, by every index", () => {
  const step = fc.record({
    ns: fc.constantFrom("a", "b"),
    name: fc.constantFrom("p", "q", "r"),
    node: fc.constantFrom("n1", "n2", ""),
    gone: fc.boolean(),
  });
  fc.assert(
    fc.property(
      fc.array(step, { maxLength: 60 }),
      fc.integer({ min: 0, max: 59 }),
      (steps, from) => {
        const b = watchCache();
        b.reset([], 0);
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
  b.reset([], 0);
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
  b.reset([], 0);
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

test("a current state keeps its encoded forms only while they are read", () => {
  const b = watchCache();
  b.reset([], 0);
  const [read, unread] = ["x", "y"].map(
    (name, i) => b.apply(`a/${name}`, i + 1, pod("a", name, "n", 1), 0)!.entry,
  ) as [Entry, Entry];
  const formsOf = (entry: Entry) => [
    entry.json(schema),
    entry.encoded("other", () => new Uint8Array(1)),
  ];
  const [kept, dropped] = [formsOf(read), formsOf(unread)];
  for (const now of [120_000, 240_000]) {
    b.dropCaches(now);
    b.dropCaches(now + 60_000);
    formsOf(read).forEach((form, i) => expect(form).toBe(kept[i]!));
  }
  expect(formsOf(unread)).toEqual(dropped);
  formsOf(unread).forEach((form, i) => expect(form).not.toBe(dropped[i]!));
});

const visited = (b: WatchCache, part: CacheRange) => {
  const found: Entry[] = [];
  b.visit(part, (e) => void found.push(e));
  return found;
};

test("every retained revision can be listed, from any key and by index", () => {
  const step = fc.record({
    ns: fc.constantFrom("a", "a-b", "b"),
    name: fc.constantFrom("p", "q", "r"),
    node: fc.constantFrom("n1", "n2"),
    gone: fc.boolean(),
  });
  // This index is built on demand, at a random step.
  const made = (node: string): IndexTerm => ({ ...on(node), name: "made" });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 250 }), fc.nat(), (steps, first) => {
      const b = watchCache();
      b.reset([], 0);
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
