import { expect, test } from "bun:test";
import { EarlyCompactor } from "./early-compactor.ts";

/** Returns a function that checks once at each size, and returns the compacted revisions. */
function compactorWith(quota: number | undefined): (sizes: number[]) => Promise<number[]> {
  const compacted: number[] = [];
  let used = 0;
  const source = {
    revision: 0,
    client: {
      space: async () => ({ used, quota }),
      compact: async (revision: number) => void compacted.push(revision),
    },
  };
  const compactor = new EarlyCompactor(source);
  return async (sizes) => {
    for (used of sizes) {
      source.revision++;
      await compactor.check();
    }
    return compacted.splice(0);
  };
}

test("etcd is compacted each time it has grown halfway to its quota", async () => {
  const checkAt = compactorWith(100);
  expect(await checkAt([10, 30, 50])).toEqual([]);
  expect(await checkAt([51])).toEqual([3]);
  expect(await checkAt([51, 40, 70])).toEqual([]);
  expect(await checkAt([71])).toEqual([7]);
});

const gibibytes = (...sizes: number[]): number[] => sizes.map((size) => size * 2 ** 30);

test("an etcd above the guessed quota is left to the periodic compaction", async () => {
  const checkAt = compactorWith(undefined);
  expect(await checkAt(gibibytes(3, 3, 3.001, 4, 1.5, 1.9))).toEqual([]);
});

test("below a guessed quota, each compaction takes 256 MiB of growth", async () => {
  const checkAt = compactorWith(undefined);
  expect(await checkAt(gibibytes(0.5, 0.9, 1.9))).toEqual([2]);
  expect(await checkAt(gibibytes(1.96, 1.98, 1.99, 1.999))).toEqual([]);
  expect(await checkAt(gibibytes(1.2, 1.7))).toEqual([8]);
});
