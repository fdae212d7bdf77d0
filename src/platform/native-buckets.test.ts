import { expect, test } from "bun:test";
import { NativeBuckets } from "./native-buckets.ts";

function of(values: readonly number[]): NativeBuckets {
  const buckets = new NativeBuckets();
  for (const value of values) buckets.observe(value, 1);
  return buckets;
}

test("each doubling has eight buckets, which include their upper bound", () => {
  const { positive } = of([
    1,
    0.95,
    1.01,
    1.1,
    2,
    0.5,
    2 ** -29,
    Number.MAX_VALUE,
    Number.POSITIVE_INFINITY,
  ]);
  expect(Object.fromEntries(positive)).toEqual({
    0: 2,
    1: 1,
    2: 1,
    8: 1,
    "-8": 1,
    "-232": 1,
    8192: 1,
    8193: 1,
  });
});

test("zero and negative values have their own buckets, and NaN has none", () => {
  const { zero, negative, positive } = of([0, 1e-40, -2, Number.NaN]);
  expect([zero, [...negative!], positive.size]).toEqual([2, [[8, 1]], 0]);
});

test("the 161st bucket halves the resolution, and keeps every observation in a bucket that covers it", () => {
  const values = Array.from({ length: 161 }, (_, i) => 2 ** ((i - 80.5) / 8));
  expect(of(values.slice(1)).schema).toBe(3);
  const { schema, positive } = of([...values, 3]);
  const expected = Map.groupBy([...values, 3], (value) => Math.ceil(Math.log2(value) * 4) | 0);
  expect([schema, positive]).toEqual([
    2,
    new Map(Array.from(expected, ([index, all]) => [index, all.length])),
  ]);
});
