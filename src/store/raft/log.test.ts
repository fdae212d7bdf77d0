// Checks Log and Disk against simple models.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { WriteTracker } from "./disk.ts";
import { type Entry, EntryType } from "./entry.ts";
import { Inflight } from "./inflight.ts";
import { bytesOf, Log } from "./log.ts";

const entry = (index: number, term: number): Entry => ({
  index,
  term,
  type: EntryType.normal,
  data: new Uint8Array(term),
});
/** Non-decreasing terms. */
const terms = fc.array(fc.nat(2), { maxLength: 12 }).map((steps) => {
  let term = 1;
  return steps.map((step) => (term += step));
});
const logOf = (list: readonly number[]) =>
  new Log(
    { index: 0, term: 0 },
    list.map((t, i) => entry(i + 1, t)),
  );
const termsOf = (log: Log) =>
  Array.from({ length: log.last - log.base.index }, (_, i) => log.termAt(log.base.index + 1 + i));

test("merging a leader's entries yields the leader's log, and keeps matching entries", async () => {
  await fc.assert(
    fc.property(terms, terms, fc.nat(), fc.nat(), (own, leaders, at, count) => {
      const log = logOf(own);
      // By log matching, the logs agree exactly as far as their terms do.
      const same = leaders.findIndex((t, i) => own[i] !== t);
      const agree = same < 0 ? Math.min(leaders.length, own.length) : same;
      const prev = at % (agree + 1);
      const sent = leaders.slice(prev, prev + (count % (leaders.length - prev + 1)));
      const first = log.merge(
        sent.map((t, i) => entry(prev + 1 + i, t)),
        0,
      );
      const conflict = sent.findIndex((t, i) => own[prev + i] !== t);
      const expected = conflict < 0 ? own : [...own.slice(0, prev), ...sent];
      expect(termsOf(log)).toEqual(expected);
      expect(first).toBe(conflict < 0 ? undefined : prev + 1 + conflict);
      expect(log.bytes).toBe(log.slice(1, log.last).reduce((sum, e) => sum + bytesOf(e), 0));
    }),
    { numRuns: 500 },
  );
});

test("a committed entry is never truncated", () => {
  const log = logOf([1, 1, 2]);
  expect(() => log.merge([entry(2, 3)], 2)).toThrow("contradicts entry 2");
  expect(() => log.merge([entry(2, 3)], 3)).toThrow("entry 2, and 3 are committed");
  expect(termsOf(log)).toEqual([1, 1, 2]);
});

test("finding where two logs diverge takes at most one probe per term", async () => {
  await fc.assert(
    fc.property(terms, terms, (leaderTerms, theirs) => {
      const [leader, follower] = [logOf(leaderTerms), logOf(theirs)];
      const divergence = leaderTerms.findIndex((t, i) => theirs[i] !== t);
      const agree = divergence < 0 ? Math.min(leaderTerms.length, theirs.length) : divergence;
      let prev = leader.last;
      let tries = 0;
      while (!follower.has({ index: prev, term: leader.termAt(prev)! })) {
        const hint = follower.findConflictByTerm(prev, leader.termAt(prev)!);
        const next = leader.findConflictByTerm(hint.index, hint.term).index;
        expect(next).toBeLessThan(prev);
        // No matching entry is skipped.
        expect(next).toBeGreaterThanOrEqual(agree);
        prev = next;
        tries++;
      }
      expect(tries).toBeLessThanOrEqual(new Set([...leaderTerms, ...theirs]).size + 1);
    }),
    { numRuns: 500 },
  );
});

test("a compacted log knows the term of its base, and what comes after", async () => {
  await fc.assert(
    fc.property(terms, fc.nat(), (list, at) => {
      const log = logOf(list);
      const index = at % (list.length + 1);
      log.compact(index);
      expect(log.base).toEqual({ index, term: index === 0 ? 0 : list[index - 1]! });
      expect(termsOf(log)).toEqual(list.slice(index));
      expect(log.last).toBe(list.length);
      expect(log.termAt(index - 1)).toBeUndefined();
    }),
  );
});

test("a slice is bounded in bytes, but has one entry at the least", () => {
  const log = logOf([1, 1, 100, 100]);
  expect(log.slice(1, 4, 1).length).toBe(1);
  expect(log.slice(1, 4, 2 * bytesOf(entry(1, 1))).length).toBe(2);
  expect(log.slice(2, 3).map((e) => e.index)).toEqual([2, 3]);
});

test("entries that count as durable survive any crash", async () => {
  const step = fc.oneof(
    fc.record({ do: fc.constant("append" as const), n: fc.integer({ min: 1, max: 3 }) }),
    fc.record({ do: fc.constant("replace" as const), back: fc.integer({ min: 1, max: 4 }) }),
    fc.record({ do: fc.constant("give" as const) }),
    fc.record({ do: fc.constant("finish" as const) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const disk = new WriteTracker(0);
      // Entries are unique numbers, so a rewritten entry differs from the original.
      let unique = 0;
      const log: number[] = [];
      const writes: { write: number; from: number; values: number[] }[] = [];
      const onDisk: number[] = [];
      for (const s of steps) {
        if (s.do === "append") for (let i = 0; i < s.n; i++) log.push(++unique);
        else if (s.do === "replace" && log.length > 0) {
          const from = Math.max(1, log.length - s.back + 1);
          log.length = from - 1;
          disk.truncateFrom(from);
          log.push(++unique);
        } else if (s.do === "give" && log.length > disk.submittedIndex) {
          const from = disk.submittedIndex + 1;
          writes.push({ from, values: log.slice(from - 1), write: disk.submit(log.length) });
        } else if (s.do === "finish" && writes.length > 0) {
          const { write, from, values } = writes.shift()!;
          onDisk.splice(from - 1, Infinity, ...values);
          disk.markDurable(write);
        }
        // Durable entries must match the log, however many pending writes survive the crash.
        for (let left = 0; left <= writes.length; left++) {
          const after = [...onDisk];
          for (const w of writes.slice(0, left)) after.splice(w.from - 1, Infinity, ...w.values);
          expect(after.slice(0, disk.durableIndex)).toEqual(log.slice(0, disk.durableIndex));
        }
      }
    }),
    { numRuns: 500 },
  );
});

test("a suffix that was overwritten and written again is durable with the last write, not with the first", () => {
  const disk = new WriteTracker(5);
  const first = disk.submit(8);
  disk.truncateFrom(6);
  const second = disk.submit(6);
  disk.truncateFrom(6);
  const third = disk.submit(8);
  disk.markDurable(first);
  expect(disk.durableIndex).toBe(5);
  disk.markDurable(second);
  expect(disk.durableIndex).toBe(5);
  disk.markDurable(third);
  expect(disk.durableIndex).toBe(8);
});

test("in-flight messages and bytes are counted correctly when the ring wraps", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(3), fc.nat(100)), { maxLength: 200 }), (steps) => {
      const inflight = new Inflight(40, 2000);
      let model: { index: number; bytes: number }[] = [];
      let index = 0;
      for (const [free, bytes] of steps) {
        if (!inflight.full) {
          inflight.add(++index, bytes);
          model.push({ index, bytes });
        }
        const to = (model[0]?.index ?? 0) + free - 2;
        inflight.freeTo(to);
        model = model.filter((m) => m.index > to);
        const sum = model.reduce((n, m) => n + m.bytes, 0);
        expect([inflight.count, inflight.bytes, inflight.full]).toEqual([
          model.length,
          sum,
          model.length >= 40 || sum >= 2000,
        ]);
      }
    }),
  );
});

test("a log with a gap is refused", () => {
  expect(() => new Log({ index: 4, term: 1 }, [entry(5, 1), entry(8, 1)])).toThrow(
    "entry 8 of a log stands at 6",
  );
});

test("compacted entries can be neither read nor taken back, and no longer count as memory", () => {
  const log = logOf([1, 2, 3]);
  log.compact(2);
  expect(() => log.at(2)).toThrow("entry 2 is not in memory");
  expect(() => log.truncate(2)).toThrow("entry 2 is in the state already");
  expect(log.findConflictByTerm(3, 1)).toEqual(log.base);
  expect([termsOf(log), log.bytes]).toEqual([[3], bytesOf(entry(3, 3))]);
  log.reset({ index: 9, term: 3 });
  expect(log.bytes).toBe(0);
});
