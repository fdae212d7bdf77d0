import { expect, test } from "bun:test";
import { seed } from "../../testing/seed.ts";
import { Random } from "../raft/sim/random.ts";
import { Model, type ModelOp, type Pair } from "../testing/mvcc-model.ts";
import { keyBytes as bytes, keyText as text } from "./key.ts";
import { Mvcc } from "./mvcc.ts";
import { NO_LEASE, type Version } from "./types.ts";

/** What a version costs beyond its key and value. */
const OVERHEAD = 64;
const everything = { start: "", end: undefined };

const put = (mvcc: Mvcc, key: string, value = "v", lease = NO_LEASE) =>
  mvcc.writePut(key, bytes(`<${value}>`), 1, 1 + value.length, lease);
const remove = (mvcc: Mvcc, key: string, end?: string) =>
  mvcc.write(() => mvcc.delete(bytes(key), end === undefined ? undefined : bytes(end)));
const list = (mvcc: Mvcc, revision?: number) =>
  mvcc.range({ key: bytes("\0"), end: bytes("\0"), revision }).kvs;

const pairOf = (v: Version): Pair => ({
  key: text(v.key),
  value: text(v.value),
  create: v.createRevision,
  mod: v.modRevision,
  version: v.version,
  lease: v.lease,
});

function changesAt(mvcc: Mvcc, revision: number): Version[] {
  const versions: Version[] = [];
  mvcc.visitEvents(revision, revision, everything, ({ kv }) => versions.push(kv));
  return versions;
}

/** A store, and the lease of each key as its callback has reported it. */
function leasedStore(): { mvcc: Mvcc; leases: Map<string, bigint> } {
  const leases = new Map<string, bigint>();
  const mvcc = new Mvcc((key, before, after) => {
    expect(before).toBe(leases.get(key) ?? NO_LEASE);
    expect(after).not.toBe(before);
    if (after === NO_LEASE) leases.delete(key);
    else leases.set(key, after);
  });
  return { mvcc, leases };
}

/** Copies a store as a snapshot does. */
function copyInto(copy: Mvcc, mvcc: Mvcc): Mvcc {
  const at = mvcc.compactRevision;
  copy.restore(at, at > 0 ? list(mvcc, at) : [], changesAt(mvcc, at));
  for (let r = Math.max(at, 1) + 1; r <= mvcc.revision; r++) copy.replay(changesAt(mvcc, r));
  return copy;
}

function expectAsModel({ mvcc, leases }: ReturnType<typeof leasedStore>, model: Model): void {
  expect([mvcc.revision, mvcc.compactRevision]).toEqual([model.revision, model.compacted]);
  const first = Math.max(model.compacted, 1);
  for (let r = first; r <= model.revision; r++)
    expect(list(mvcc, r).map(pairOf)).toEqual(model.range("", "\0", r));
  expect(mvcc.keys.liveCount).toBe(model.current.size);
  const live = [...model.current.values()].map((p) => p.key.length + p.value.length + OVERHEAD);
  expect(mvcc.historySize()).toBe(live.reduce((rest, bytes) => rest - bytes, mvcc.size));
  const leased = [...model.current.values()].filter(({ lease }) => lease !== NO_LEASE);
  expect(leases).toEqual(new Map(leased.map(({ key, lease }) => [key, lease])));
  const events: unknown[] = [];
  mvcc.visitEvents(first, mvcc.revision, { start: "b", end: "e" }, ({ type, kv, prevKv }) => {
    events.push({ revision: kv.modRevision, type, key: text(kv.key), value: text(kv.value) });
    if (kv.modRevision > first)
      expect(prevKv && pairOf(prevKv)).toEqual(model.states[kv.modRevision - 1]!.get(kv.keyString));
  });
  expect(events).toEqual(
    model.events.filter(({ revision, key }) => revision >= first && key >= "b" && key < "e"),
  );
}

test("a store and its restored copy read as the model does, through writes and compactions", () => {
  const random = new Random(seed);
  const store = leasedStore();
  const { mvcc } = store;
  const model = new Model();
  model.leases.add(1n).add(2n);
  const opOn = (key: string): ModelOp =>
    random.chance(0.6)
      ? { type: "put", key, value: "x".repeat(random.below(4)), lease: BigInt(random.below(3)) }
      : { type: "delete", key };
  for (let step = 0; step < 200; step++) {
    const keys = random.shuffled("abcde").slice(random.below(5));
    const ops: ModelOp[] = random.chance(0.1)
      ? [{ type: "delete", key: keys[0]!, end: random.pick(["d", "\0"]) }]
      : keys.map(opOn);
    model.write(ops);
    mvcc.write(() => {
      for (const op of ops) {
        if (op.type === "put") mvcc.put(bytes(op.key), bytes(op.value), op.lease);
        else mvcc.delete(bytes(op.key), op.end === undefined ? undefined : bytes(op.end));
      }
    });
    if (random.chance(0.2) && model.compacted < model.revision) {
      model.compacted = model.revision - random.below(model.revision - model.compacted);
      mvcc.compact(model.compacted);
    }
    mvcc.prune(1 + random.below(2));
    expectAsModel(store, model);
    if (step % 10 !== 0) continue;
    const copy = leasedStore();
    copyInto(copy.mvcc, mvcc);
    expectAsModel(copy, model);
    mvcc.prune();
    expect([mvcc.size, mvcc.keys.size]).toEqual([copy.mvcc.size, copy.mvcc.keys.size]);
  }
});

test("a read or a compaction outside the kept revisions is refused", () => {
  const mvcc = new Mvcc();
  for (const value of "2345") put(mvcc, "a", value);
  mvcc.compact(3);
  const read = (revision: number) => text(list(mvcc, revision)[0]!.value);
  expect([-1, 0, 3, 5].map(read)).toEqual(["5", "5", "3", "5"]);
  expect(() => read(2)).toThrow("has been compacted");
  expect(() => read(6)).toThrow("future revision");
  expect(() => mvcc.compact(3)).toThrow("has been compacted");
  expect(() => mvcc.compact(6)).toThrow("future revision");
  expect(mvcc.compactRevision).toBe(3);
});

test.each([0, 1, 2, 3])("a store that was compacted at %d is restored with its events", (at) => {
  const mvcc = new Mvcc();
  put(mvcc, "a");
  remove(mvcc, "a");
  put(mvcc, "b");
  if (at > 0) mvcc.compact(at);
  const copy = copyInto(new Mvcc(), mvcc);
  const events: string[] = [];
  for (let r = 1; r <= copy.revision; r++)
    copy.visitEvents(r, r, everything, ({ type, kv }) =>
      events.push(`${r} ${type} ${kv.keyString}`),
    );
  expect(events).toEqual(["2 put a", "3 delete a", "4 put b"].slice(Math.max(at - 2, 0)));
});

test("a put and a delete return what they replace, and a deleted key is gone", () => {
  const mvcc = new Mvcc();
  expect(put(mvcc, "a", "1")).toBeUndefined();
  expect(text(put(mvcc, "a", "2")!.value)).toBe("1");
  expect(text(mvcc.get("a")!.value)).toBe("2");
  expect(remove(mvcc, "a").map((v) => text(v.value))).toEqual(["2"]);
  expect([mvcc.get("a"), mvcc.get("b"), put(mvcc, "a")]).toEqual([undefined, undefined, undefined]);
});

test("a write has a new revision only once it has changed something, even if it then throws", () => {
  const mvcc = new Mvcc();
  const revisions: number[] = [];
  const write = () => {
    mvcc.delete(bytes("a"));
    revisions.push(mvcc.pendingRevision);
    mvcc.put("a", bytes("v"), NO_LEASE);
    revisions.push(mvcc.pendingRevision);
    throw new Error("failed");
  };
  expect(() => mvcc.write(write)).toThrow("failed");
  expect([...revisions, mvcc.revision, mvcc.pendingRevision]).toEqual([1, 2, 2, 2]);
});

test("the size follows the kept versions, and its peak stays until a defragmentation", () => {
  const mvcc = new Mvcc();
  put(mvcc, "key", "12345");
  put(mvcc, "key", "1");
  put(mvcc, "gone", "12");
  remove(mvcc, "gone");
  list(mvcc);
  const kept = 4 + OVERHEAD;
  const freed = 8 + 6 + 4 + 3 * OVERHEAD;
  expect([mvcc.size, mvcc.allocated]).toEqual([kept + freed, kept + freed]);
  mvcc.compact(mvcc.revision);
  mvcc.prune();
  expect([mvcc.size, mvcc.allocated, mvcc.keys.size]).toEqual([kept, kept + freed, 1]);
  mvcc.defragment();
  expect(mvcc.allocated).toBe(kept);
  expect(mvcc.counts).toEqual({
    puts: 3,
    putBytes: 18,
    deletes: 1,
    ranges: 1,
    txns: 0,
    pruned: 3,
    prunedBytes: freed,
  });
});

test("a store that takes over another's state keeps nothing of its own", () => {
  const mvcc = new Mvcc();
  for (let i = 0; i < 20; i++) put(mvcc, "own");
  mvcc.compact(20);
  mvcc.prune();
  const other = new Mvcc();
  for (const value of "2345") put(other, "a", value);
  other.compact(3);
  other.prune();
  const figures = (m: Mvcc) => [
    m.revision,
    m.compactRevision,
    m.size,
    m.allocated,
    m.historySize(),
  ];
  const expected = figures(other);
  mvcc.replaceWith(other);
  expect(figures(mvcc)).toEqual(expected);
  expect([...list(mvcc), ...changesAt(mvcc, 4)].map((v) => text(v.value))).toEqual(["5", "4"]);
  mvcc.compact(5);
  mvcc.prune();
  expect(mvcc.size).toBe(2 + OVERHEAD);
});

test("a compaction in steps of one revision takes a step for each", () => {
  const mvcc = new Mvcc();
  for (const value of "2345") put(mvcc, "a", value);
  mvcc.compact(4);
  expect([1, 1, 1, 1].map((revisions) => mvcc.prune(revisions))).toEqual([
    false,
    false,
    true,
    true,
  ]);
});

test("a key that one revision both puts and deletes is freed by a compaction", () => {
  const mvcc = new Mvcc();
  mvcc.write(() => {
    mvcc.put("a", bytes("v"), NO_LEASE);
    mvcc.delete(bytes("a"), bytes("\0"));
  });
  mvcc.compact(2);
  expect([mvcc.prune(), mvcc.size, mvcc.keys.size]).toEqual([true, 0, 0]);
});

test("a snapshot's deletion of a key that it lacks is restored as an event", () => {
  const source = new Mvcc();
  put(source, "a");
  remove(source, "a");
  const mvcc = new Mvcc();
  mvcc.restore(2, [], []);
  mvcc.replay(changesAt(source, 3));
  expect([list(mvcc), changesAt(mvcc, 3)]).toEqual([[], changesAt(source, 3)]);
});

test("the versions of a key hold its bytes once, also across a deletion", () => {
  const mvcc = new Mvcc();
  const write = () => mvcc.write(() => mvcc.put(bytes("a"), bytes("v"), NO_LEASE));
  write();
  const { key } = mvcc.get("a")!;
  remove(mvcc, "a");
  write();
  expect(mvcc.get("a")!.key).toBe(key);
});
