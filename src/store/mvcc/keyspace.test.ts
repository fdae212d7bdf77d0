import { expect, test } from "bun:test";
import { seed } from "../../testing/seed.ts";
import { Random } from "../raft/sim/random.ts";
import { inSpan, keyBytes, type Span } from "./key.ts";
import { KeyRecord, Keyspace } from "./keyspace.ts";
import { Mvcc } from "./mvcc.ts";
import { NO_LEASE, noBytes, Version } from "./types.ts";

const WRITES = 4096;

/** A key that was written in each revision, and a count of the looks at its versions. */
function hotKey(): { record: KeyRecord; looks: { count: number } } {
  const looks = { count: 0 };
  const versionAt = (revision: number): Version =>
    Object.defineProperty(new Version("k", noBytes, 1, 0, revision, NO_LEASE, 0), "modRevision", {
      get() {
        looks.count++;
        return revision;
      },
    });
  const record = new KeyRecord(versionAt(1));
  for (let revision = 2; revision <= WRITES; revision++) record.push(versionAt(revision));
  return { record, looks };
}

test("a read of an old revision does not walk the key's history", () => {
  const { record, looks } = hotKey();
  for (const revision of [7, WRITES - 7]) expect(record.at(revision)?.version).toBe(revision);
  expect(looks.count).toBeLessThan(40);
});

test("compacting one revision at a time does not walk the key's history", () => {
  const { record, looks } = hotKey();
  const freed: number[] = [];
  for (let revision = 1; revision <= WRITES; revision++)
    record.prune(revision, ({ version }) => freed.push(version));
  expect(freed).toEqual(Array.from({ length: WRITES - 1 }, (_, i) => i + 1));
  expect(looks.count).toBeLessThan(30 * WRITES);
});

test("a step of a compaction frees only the versions of its own revisions", () => {
  const mvcc = new Mvcc();
  for (let i = 0; i < 100; i++) mvcc.writePut("k", keyBytes("v"), 0, 1, NO_LEASE);
  mvcc.compact(90);
  expect(mvcc.prune(10)).toBe(false);
  expect(mvcc.counts.pruned).toBe(9);
  expect(mvcc.prune()).toBe(true);
  expect([mvcc.counts.pruned, mvcc.log.firstRevision, mvcc.log.nextRevision]).toEqual([
    88, 90, 102,
  ]);
});

const live = (key: string) => new Version(key, noBytes, 1, 1, 1, NO_LEASE, 0);
const deleted = (key: string) => new Version(key, noBytes, 0, 1, 0, NO_LEASE, 0);
const nameOf = (n: number) => String(n).padStart(4, "0");

function keysIn(keyspace: Keyspace, span: Span, limit = Infinity): string[] {
  const keys: string[] = [];
  keyspace.scan(span, (record, key) => keys.push(`${key}=${record.latest.keyString}`) < limit);
  return keys;
}

test("an empty index has no keys", () => {
  const keyspace = new Keyspace();
  const all = { start: "", end: undefined };
  keyspace.remove("a");
  expect([keyspace.find("a"), keysIn(keyspace, all), keyspace.count(all), keyspace.size]).toEqual([
    undefined,
    [],
    0,
    0,
  ]);
});

test.each(["ascending", "descending", "shuffled", "restored"])(
  "an index of many chunks finds, lists and counts as a sorted list does, with keys %s",
  (order) => {
    const random = new Random(seed);
    const keyspace = new Keyspace();
    const model = new Map<string, Version>();
    const set = (version: Version) => {
      keyspace.set(version.keyString, version);
      model.set(version.keyString, version);
    };
    const check = () => {
      const keys = [...model.keys()].sort();
      const alive = keys.filter((key) => model.get(key)!.version !== 0);
      expect([keyspace.size, keyspace.liveCount]).toEqual([keys.length, alive.length]);
      const names = Array.from({ length: 1402 }, (_, n) => nameOf(n));
      expect(names.filter((key) => keyspace.find(key)?.latest !== model.get(key))).toEqual([]);
      // Each key is once a start and once an end, so that some spans meet a chunk's edge.
      let below = 0;
      const miscounted = names.filter((key) => {
        const isWrong =
          keyspace.count({ start: "", end: key }) !== below ||
          keyspace.count({ start: key, end: undefined }) !== alive.length - below;
        if (alive[below] === key) below++;
        return isWrong;
      });
      expect(miscounted).toEqual([]);
      for (let i = 0; i < 10; i++) {
        const span = { start: random.pick(names), end: i < 2 ? undefined : random.pick(names) };
        const within = keys.filter((key) => inSpan(key, span)).map((key) => `${key}=${key}`);
        expect(keysIn(keyspace, span)).toEqual(within);
        expect(keysIn(keyspace, span, 3)).toEqual(within.slice(0, 3));
        expect(keyspace.count(span)).toBe(alive.filter((key) => inSpan(key, span)).length);
      }
    };

    const even = Array.from({ length: 700 }, (_, i) => nameOf(2 * i + 2));
    if (order === "descending") even.reverse();
    for (const key of order === "shuffled" ? random.shuffled(even) : even) {
      const version = random.chance(0.2) ? deleted(key) : live(key);
      if (order === "restored") {
        keyspace.append(key, version);
        model.set(key, version);
      } else set(version);
    }
    check();
    for (let i = 0; i < 900; i++) set(random.pick([live, deleted])(nameOf(random.below(1400))));
    check();
    // This empties whole chunks, and also names keys that do not exist.
    for (let n = 200; n < 1000; n++) {
      keyspace.remove(nameOf(n));
      model.delete(nameOf(n));
    }
    check();
  },
);

test.each(["set", "append"] as const)(
  "a lookup and a count do not walk the keys of an index that %s has filled",
  (fill) => {
    const keyspace = new Keyspace();
    let looks = 0;
    const counted =
      <T>(value: T) =>
      () => {
        looks++;
        return value;
      };
    for (let n = 0; n < 9000; n++) {
      const version = Object.defineProperty(live(nameOf(n)), "version", { get: counted(1) });
      keyspace[fill](nameOf(n), version);
    }
    // Each comparison converts this key to a string.
    const probe = (key: string) => ({ toString: counted(key) }) as unknown as string;
    const looksOf = (read: () => unknown) => {
      looks = 0;
      read();
      return looks;
    };
    expect(looksOf(() => keyspace.find(probe("8900")))).toBeLessThan(20);
    expect(looksOf(() => keyspace.count({ start: "", end: probe("0001") }))).toBeLessThan(20);
    for (const end of ["8900", undefined])
      expect(looksOf(() => keyspace.count({ start: "0100", end }))).toBeLessThan(600);
  },
);
