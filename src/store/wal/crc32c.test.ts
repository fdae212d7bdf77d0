import { expect, test } from "bun:test";
import { rounds, seed, seeded } from "../../testing/seed.ts";
import builds from "../gen/kernel.ts";
import { crc32c, crc32cByTables } from "./crc32c.ts";
import { FOLD_STEP, Folder, REMAINDER_BYTES } from "./crc32c-fold.ts";

const random = seeded();
const below = (limit: number): number => Math.floor(random() * limit);
const bytes = Uint8Array.from({ length: 70_000 }, () => below(256));

test(`long messages have the checksum that the tables give (seed ${seed})`, () => {
  // These are near the shortest folded message, and near one and two whole windows.
  const edges = [2048, 16_384 + REMAINDER_BYTES, 32_768 + REMAINDER_BYTES].flatMap((edge) =>
    Array.from({ length: 40 }, (_, i) => edge - 20 + i),
  );
  const others = Array.from({ length: rounds(100) }, () => below(69_000));
  for (const length of [...edges, ...others]) {
    const part = bytes.subarray(below(100));
    const start = below(100);
    const before = below(2 ** 32);
    const expected = crc32cByTables(part, start, start + length, before);
    expect([length, crc32c(part, start, start + length, before)]).toEqual([length, expected]);
  }
});

test("an end beyond the bytes, as a damaged file may give, does not throw", () => {
  const part = bytes.subarray(0, 5000);
  expect(crc32c(part, 3, 6000)).toBe(crc32cByTables(part, 3, 6000, 0));
});

test("the SIMD build and the scalar build both keep a message's checksum", () => {
  expect(builds).toHaveLength(2);
  for (const build of builds) {
    const folder = new Folder([build]);
    for (const length of [REMAINDER_BYTES + FOLD_STEP, 40_000]) {
      const remainder = folder.shorten(bytes, 1, length, ~0);
      const expected = crc32cByTables(bytes, 1, 1 + length, 0);
      expect(crc32cByTables(remainder, 0, REMAINDER_BYTES, ~0)).toBe(expected);
    }
  }
});
