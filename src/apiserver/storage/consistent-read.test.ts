import { afterEach, beforeEach, describe, expect, jest, test } from "bun:test";
import * as fc from "fast-check";
import type { RangeOptions, RangeResult } from "../../client/etcd/store-client.ts";
import { ConsistentReader } from "./consistent-read.ts";
import { isPending, useOwnFakeTimers } from "./testing.ts";

beforeEach(useOwnFakeTimers);
afterEach(() => {
  jest.restoreAllMocks();
  jest.useRealTimers();
});

const first = Buffer.from("a");
const keys = ["a/1", "a/2", "a/3"];
const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

interface Event {
  revision: number;
  key: string;
  deleted: boolean;
}

/**
 * A store without progress notifications, and a cache of its keys below "a/". The test delivers the
 * events.
 */
class Pair {
  readonly log: Event[] = [];
  readonly cache = new Map<string, number>();
  asked = 0;
  #delivered = 0;
  /** Pending range requests. */
  readonly pendingRanges: (() => void)[] = [];
  readonly freshness = new ConsistentReader(
    {
      range: (key, options) =>
        new Promise((resolve) => {
          this.pendingRanges.push(() => resolve(this.#range(key.toString(), options)));
        }),
      requestProgress: () => {
        this.asked++;
      },
      hasImmediateProgress: false,
    },
    { key: first },
  );
  readonly part = { key: Buffer.from("a/"), end: Buffer.from("a0"), size: () => this.cache.size };

  get revision(): number {
    return this.log.length + 1;
  }

  write(key: string, deleted = false): void {
    if (deleted && !this.at(this.revision).has(key)) return;
    this.log.push({ revision: this.revision + 1, key, deleted });
  }

  /** What the store held below "a/" at a revision: keys, and when they changed last. */
  at(revision: number): Map<string, number> {
    const state = new Map<string, number>();
    for (const e of this.log) {
      if (e.revision > revision || !e.key.startsWith("a/")) continue;
      if (e.deleted) state.delete(e.key);
      else state.set(e.key, e.revision);
    }
    return state;
  }

  /** Delivers the events of the next revisions to the cache, as a watch of "a/" would. */
  deliver(count: number): void {
    for (let left = count; left > 0 && this.#delivered < this.log.length; left--) {
      const e = this.log[this.#delivered++]!;
      if (!e.key.startsWith("a/")) continue;
      if (e.deleted) this.cache.delete(e.key);
      else this.cache.set(e.key, e.revision);
      this.freshness.advance(e.revision);
    }
  }

  answer(): void {
    this.pendingRanges.shift()?.();
  }

  /** Answers the requests of the reads that have begun: for the revision, and for the changes. */
  async answerAll(): Promise<void> {
    for (await turn(); this.pendingRanges.length > 0; await turn()) this.answer();
  }

  #range(key: string, { minModRevision = 0 }: RangeOptions): RangeResult {
    const { revision } = this;
    if (key !== "a/") return { revision, kvs: [], count: 0, more: false };
    const state = [...this.at(revision)];
    const kvs = state
      .filter(([, mod]) => mod >= minModRevision)
      .map(([k, modRevision]) => ({
        key: Buffer.from(k),
        value: Buffer.alloc(0),
        createRevision: 0,
        modRevision,
        version: 1,
        lease: 0n,
      }));
    return { revision, kvs, count: state.length, more: false };
  }

  read(): Promise<string> {
    return this.freshness.consistentRead(this.part, () => show(this.cache));
  }
}

const show = (state: Map<string, number>) => JSON.stringify([...state].sort());

const part = { key: Buffer.from("a/"), end: Buffer.from("a0"), size: () => 0 };

/** A cache and an empty store, each at its revision. */
function readerAt(cached: number, stored: number, hasImmediateProgress = true) {
  const backend = {
    range: jest.fn(async (_key: Uint8Array, _options: RangeOptions) => ({
      revision: stored,
      kvs: [],
      count: 0,
      more: false,
    })),
    requestProgress: jest.fn(),
    hasImmediateProgress,
  };
  const reader = new ConsistentReader(backend, { key: first });
  reader.advance(cached);
  return { reader, backend };
}

test("writes to other keys cause no delay and no progress request", async () => {
  const pair = new Pair();
  pair.write("a/1");
  pair.deliver(1);
  pair.write("b/other");
  const read = pair.read();
  await pair.answerAll();
  expect(await read).toBe('[["a/1",2]]');
  expect([pair.freshness.revision, pair.asked]).toEqual([2, 0]);
});

test("a key that was created and deleted before a read is not returned, even if its events arrive in one batch", async () => {
  const pair = new Pair();
  pair.write("a/1");
  pair.deliver(1);
  pair.write("a/1");
  pair.write("a/2");
  pair.write("a/2", true);
  const read = pair.read();
  await pair.answerAll();
  pair.deliver(2);
  expect(await read).toBe('[["a/1",3]]');
});

test("a cache that does not catch up requests progress, then times out", async () => {
  const pair = new Pair();
  pair.write("a/1");
  const read = pair.read();
  await pair.answerAll();
  jest.advanceTimersByTime(49);
  expect(pair.asked).toBe(0);
  jest.advanceTimersByTime(1);
  expect(pair.asked).toBe(1);
  jest.advanceTimersByTime(2949);
  expect(await isPending(read)).toBe(true);
  jest.advanceTimersByTime(1);
  await expect(read).rejects.toThrow("Timeout: Too large resource version: 2, current: 0");
  expect(pair.asked).toBe(1);
});

test("reads that begin in one turn of the event loop ask a remote store once, after all have begun", async () => {
  let calls = 0;
  const range = async (): Promise<RangeResult> => {
    calls++;
    return { revision: 0, kvs: [], count: 0, more: false };
  };
  const reader = new ConsistentReader(
    { range, requestProgress() {}, hasImmediateProgress: true, isRemote: true },
    { key: first },
  );
  const early = reader.isFresh();
  for (let tick = 0; tick < 10; tick++) await Promise.resolve();
  expect(calls).toBe(0);
  expect(await Promise.all([early, reader.isFresh()])).toEqual([true, true]);
  expect(calls).toBe(1);
  await reader.isFresh();
  expect(calls).toBe(2);
});

describe("without progress notifications", () => {
  /** A cache that has a/1 at revision 2, and lacks a change of it. */
  function lagging(): Pair {
    const pair = new Pair();
    pair.write("a/1");
    pair.deliver(1);
    pair.write("a/1");
    return pair;
  }

  test("a read ends with the event of its last change, and leaves no timer", async () => {
    const pair = lagging();
    pair.write("a/1");
    pair.write("b/other");
    const read = jest.fn(() => show(pair.cache));
    const reading = pair.freshness.consistentRead(pair.part, read);
    await pair.answerAll();
    pair.deliver(1);
    expect(read).not.toHaveBeenCalled();
    pair.deliver(1);
    expect(await reading).toBe('[["a/1",4]]');
    pair.freshness.advance(5);
    expect(read).toHaveBeenCalledTimes(1);
    expect(jest.getTimerCount()).toBe(0);
  });

  test("a read ends at the store's revision, even if later events have changed the count", async () => {
    const pair = lagging();
    const reading = pair.read();
    await pair.answerAll();
    pair.cache.set("a/1", 3).set("a/2", 4);
    pair.freshness.advance(4);
    expect(await reading).toBe('[["a/1",3],["a/2",4]]');
  });

  test("a read of an empty range ends at the store's revision", async () => {
    const pair = lagging();
    pair.write("a/1", true);
    const reading = pair.read();
    await pair.answerAll();
    pair.cache.set("a/2", 5);
    pair.freshness.advance(4);
    expect(await isPending(reading)).toBe(false);
  });

  test("a cache that is being reloaded never counts as equal to the store", async () => {
    const pair = lagging();
    pair.write("a/1", true);
    pair.cache.clear();
    pair.freshness.reset();
    const reading = pair.read();
    await pair.answerAll();
    expect(await isPending(reading)).toBe(true);
    pair.freshness.advance(pair.revision);
    expect(await reading).toBe("[]");
  });

  test("a read that throws fails its own request, and not the cache's watch", async () => {
    const pair = lagging();
    const failing = pair.freshness.consistentRead(pair.part, () => {
      throw new Error("cannot convert");
    });
    const other = pair.read();
    await pair.answerAll();
    pair.deliver(1);
    expect(await Promise.allSettled([failing, other])).toMatchObject([
      { reason: { message: "cannot convert" } },
      { value: '[["a/1",3]]' },
    ]);
  });

  test("a read that has timed out is not run later, and leaves other reads waiting", async () => {
    const pair = lagging();
    const read = jest.fn();
    const early = pair.freshness.consistentRead(pair.part, read);
    await pair.answerAll();
    jest.advanceTimersByTime(2000);
    const late = pair.read();
    await pair.answerAll();
    jest.advanceTimersByTime(1000);
    await expect(early).rejects.toMatchObject({ code: 504 });
    pair.deliver(1);
    expect(await late).toBe('[["a/1",3]]');
    expect(read).not.toHaveBeenCalled();
  });

  test("a read that times out during shutdown is served from the cache", async () => {
    const pair = lagging();
    pair.freshness.end();
    const reading = pair.read();
    await pair.answerAll();
    jest.advanceTimersByTime(3000);
    expect(await reading).toBe('[["a/1",2]]');
  });

  test("concurrent reads of a range share queries for the keys that the cache has not seen", async () => {
    const { reader, backend } = readerAt(7, 9, false);
    const range = (key: string) => ({ ...part, key: Buffer.from(key), size: () => 0 });
    const keys = ["a/", "a/", "a/", "a/", "b/"];
    await Promise.all(keys.map((key) => reader.consistentRead(range(key), () => key)));
    const query = { end: part.end, keysOnly: true, minModRevision: 8 };
    expect(backend.range.mock.calls.map(([key, options]) => [String(key), options])).toEqual([
      ["a", { limit: 1, keysOnly: true }],
      ["a/", query],
      ["b/", query],
      // The first query may have begun before the other reads.
      ["a/", query],
    ]);
  });

  test("a read that begins after a query has ended shares the next with the reads that wait", async () => {
    const pair = new Pair();
    pair.write("b/1");
    const reads = [pair.read(), pair.read()];
    await turn();
    pair.answer(); // The revision.
    await turn();
    pair.answer(); // The first read's changes.
    await turn();
    reads.push(pair.read());
    await turn();
    pair.pendingRanges.pop()!(); // The revision, for the third read.
    await turn();
    expect(pair.pendingRanges).toHaveLength(1);
    await pair.answerAll();
    pair.freshness.advance(pair.revision);
    expect(await Promise.all(reads)).toEqual(["[]", "[]", "[]"]);
  });

  test("reads of many namespaces leave nothing behind", async () => {
    const { reader } = readerAt(7, 9, false);
    const ranges: WeakRef<object>[] = [];
    for (let i = 0; i < 200; i++) {
      const range = { ...part, key: Buffer.from(`a/${i}/`) };
      ranges.push(new WeakRef(range));
      await reader.consistentRead(range, () => {});
    }
    // A weak reference holds its target until the turn ends.
    await turn();
    Bun.gc(true);
    // Conservative stack scanning may keep a few objects alive.
    expect(ranges.filter((range) => range.deref()).length).toBeLessThan(20);
    expect(reader.revision).toBe(7);
  });
});

describe.each<[string, (reader: ConsistentReader) => Promise<unknown>, progressRequests: number]>([
  ["waitForRevision", (reader) => reader.waitForRevision(9), 1],
  ["waitForEvent", (reader) => reader.waitForEvent(9), 0],
  ["waitUntilFresh", (reader) => reader.waitUntilFresh(), 1],
  ["consistentRead", (reader) => reader.consistentRead(part, () => {}, jest.fn()), 1],
])("%s", (_, wait, progressRequests) => {
  test("does not wait if the cache is at the revision", async () => {
    const { reader, backend } = readerAt(9, 9);
    expect(await isPending(wait(reader))).toBe(false);
    expect(backend.requestProgress).not.toHaveBeenCalled();
  });

  test("waits until the cache is at the revision", async () => {
    const { reader, backend } = readerAt(7, 9);
    const waiting = wait(reader);
    await turn();
    expect(backend.requestProgress).toHaveBeenCalledTimes(progressRequests);
    reader.advance(8);
    expect(await isPending(waiting)).toBe(true);
    reader.advance(9);
    expect(await isPending(waiting)).toBe(false);
    expect(jest.getTimerCount()).toBe(0);
  });

  test("fails with 504 after 3 s", async () => {
    const waiting = wait(readerAt(7, 9).reader);
    await turn();
    jest.advanceTimersByTime(3000);
    await expect(waiting).rejects.toMatchObject({
      code: 504,
      message: "Timeout: Too large resource version: 9, current: 7",
    });
  });

  test("ends at shutdown", async () => {
    const { reader } = readerAt(7, 9);
    const waiting = wait(reader);
    await turn();
    reader.end();
    expect(await isPending(waiting)).toBe(false);
  });
});

test("an advance wakes only the waiters whose revision it reaches", async () => {
  const { reader } = readerAt(7, 9);
  const waits = [8, 9].map((revision) => reader.waitForEvent(revision));
  reader.advance(8);
  expect(await Promise.all(waits.map(isPending))).toEqual([false, true]);
  reader.advance(9);
  expect(await Promise.all(waits.map(isPending))).toEqual([false, false]);
});

test.each([
  [8, false, "store"],
  [9, true, "cache"],
  [10, true, "cache"],
])(
  "a cache at revision %d of 9 is fresh: %p, and the %s is read",
  async (cached, isFresh, from) => {
    const { reader } = readerAt(cached, 9, false);
    expect(await reader.isFresh()).toBe(isFresh);
    const direct = async () => "store";
    expect(await reader.consistentRead(part, () => "cache", direct)).toBe(from);
  },
);

test("an in-process store is asked for its revision without waiting for the next turn", async () => {
  const { reader, backend } = readerAt(9, 9);
  const checking = reader.isFresh();
  await Promise.resolve();
  expect(backend.range).toHaveBeenCalledTimes(1);
  await checking;
});

test("reads are linearizable without progress notifications", async () => {
  const step = fc.oneof(
    fc.record({
      do: fc.constant("write" as const),
      key: fc.constantFrom(...keys, "b/other"),
      deleted: fc.boolean(),
    }),
    fc.record({ do: fc.constant("deliver" as const), count: fc.integer({ min: 1, max: 4 }) }),
    fc.record({ do: fc.constant("answer" as const) }),
    fc.record({ do: fc.constant("read" as const) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 40 }), async (steps) => {
      const pair = new Pair();
      pair.write("a/1");
      pair.deliver(1);
      const reads: { from: number; until: number; got: string }[] = [];
      let open = 0;
      for (const s of steps) {
        if (s.do === "write") pair.write(s.key, s.deleted);
        else if (s.do === "deliver") pair.deliver(s.count);
        else if (s.do === "answer") pair.answer();
        else {
          const from = pair.revision;
          open++;
          void pair.read().then((got) => {
            open--;
            reads.push({ from, until: pair.revision, got });
          });
        }
        await turn();
      }
      for (let i = 0; open > 0; i++) {
        expect(i).toBeLessThan(1000);
        pair.deliver(1);
        pair.answer();
        await turn();
      }
      for (const { from, until, got } of reads) {
        const states = Array.from({ length: until - from + 1 }, (_, i) => show(pair.at(from + i)));
        expect(states).toContain(got);
      }
    }),
    { numRuns: 300 },
  );
});
