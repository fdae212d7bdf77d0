import { expect, test } from "bun:test";
import { EncodingBudget } from "./encoding-budget.ts";
import type { Entry } from "./entry.ts";
import { WatchCache } from "./watch-cache.ts";

const ITEM_BYTES = 10_000;
const BUDGET = 100 * ITEM_BYTES;

/** Two collections with one budget. */
function setUp() {
  const budget = new EncodingBudget(BUDGET);
  const caches = ["a", "b"].map((prefix) => new WatchCache(prefix, {}, undefined, budget));
  let revision = 0;
  const put = (key: number): Entry =>
    caches[key % 2]!.apply(`${key}`, ++revision, { metadata: {} }, 0)!.entry;
  const remove = (key: number): Entry =>
    caches[key % 2]!.apply(`${key}`, ++revision, undefined, 0)!.entry;
  return { budget, put, remove };
}

const read = (entry: Entry, format = "json"): Uint8Array =>
  entry.encoded(format, () => new Uint8Array(ITEM_BYTES));

/** Reads what an entry has cached, without adding to it. */
function cachedBytes(entry: Entry, format = "json"): number {
  try {
    return entry.encoded(format, () => {
      throw new RangeError();
    }).length;
  } catch {
    return 0;
  }
}

const totalCached = (entries: readonly Entry[], format?: string): number =>
  entries.reduce((sum, entry) => sum + cachedBytes(entry, format), 0);

test("all collections, formats and served versions keep one budget of encodings", () => {
  const { put } = setUp();
  const version = { fromStored: (object: object) => ({ ...object }) };
  const stored = Array.from({ length: 500 }, (_, key) => put(key));
  const entries = [...stored, ...stored.map((entry) => entry.converted(version))];
  for (const format of ["json", "protobuf"]) for (const entry of entries) read(entry, format);
  expect(totalCached(entries) + totalCached(entries, "protobuf")).toBeWithin(BUDGET / 2, BUDGET);
});

test("the revisions that watchers were sent do not push out those of a list", () => {
  const { put, remove } = setUp();
  const listed = Array.from({ length: 80 }, (_, key) => put(key));
  for (const entry of listed) read(entry);
  const sent: Entry[] = [];
  for (let i = 0; i < 1000; i++) {
    sent.push(i % 3 === 2 ? remove(1000) : put(1000));
    read(sent.at(-1)!);
  }
  expect(totalCached(listed)).toBe(80 * ITEM_BYTES);
  expect(totalCached(sent)).toBeLessThanOrEqual(BUDGET / 16 + ITEM_BYTES);
});

test("an object that is read often keeps its encoding during a scan of others", () => {
  const { put } = setUp();
  const popular = put(0);
  const bytes = read(popular);
  for (let key = 1; key < 1000; key++) {
    read(put(key));
    expect(read(popular)).toBe(bytes);
  }
});

test("an encoding that is larger than the budget is returned, and not kept", () => {
  const { budget, put } = setUp();
  expect(put(0).encoded("json", () => new Uint8Array(BUDGET))).toHaveLength(BUDGET);
  expect(budget.size).toBe(0);
});

test("an idle server keeps encodings only while they are read", () => {
  const { budget, put } = setUp();
  const entries = [put(0), put(1)];
  for (const entry of entries) read(entry);
  for (const now of [120_000, 240_000]) {
    read(entries[0]!);
    budget.sweep(now);
    budget.sweep(now + 60_000);
  }
  expect(entries.map((entry) => cachedBytes(entry))).toEqual([ITEM_BYTES, 0]);
});
