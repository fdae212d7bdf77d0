import { expect, test } from "bun:test";
import { keyBytes } from "./key.ts";
import { KeyRecord } from "./keyspace.ts";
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
  expect(record.at(7)?.version).toBe(7);
  expect(looks.count).toBeLessThan(20);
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
