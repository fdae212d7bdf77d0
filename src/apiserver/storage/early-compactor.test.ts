import { expect, test } from "bun:test";
import { EarlyCompactor } from "./early-compactor.ts";

test("etcd is compacted each time it has grown halfway to its quota", async () => {
  const compacted: number[] = [];
  let used = 0;
  const source = {
    revision: 0,
    client: {
      space: async () => ({ used, quota: 100 }),
      compact: async (revision: number) => void compacted.push(revision),
    },
  };
  const compactor = new EarlyCompactor(source);
  const checkAt = async (sizes: readonly number[]): Promise<number[]> => {
    for (used of sizes) {
      source.revision++;
      await compactor.check();
    }
    return compacted.splice(0);
  };
  expect(await checkAt([10, 30, 50])).toEqual([]);
  expect(await checkAt([51])).toEqual([3]);
  expect(await checkAt([51, 40, 70])).toEqual([]);
  expect(await checkAt([71])).toEqual([7]);
});
