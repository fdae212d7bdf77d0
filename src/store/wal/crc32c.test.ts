import { expect, test } from "bun:test";
import { rounds, seed, seeded } from "../../testing/seed.ts";
import builds from "../gen/kernel.ts";
import { crc32c } from "./crc32c.ts";
import { FOLD_STEP, FoldKernel, REMAINDER_BYTES } from "./crc32c-fold.ts";

const random = seeded();
const below = (limit: number): number => Math.floor(random() * limit);
const bytes = Uint8Array.from({ length: 70_000 }, () => below(256));

/** The definition of the checksum, one bit at a time. */
function bitwise(message: Uint8Array, before = 0): number {
  let register = ~before;
  for (const byte of message) {
    register ^= byte;
    for (let bit = 0; bit < 8; bit++) register = (register >>> 1) ^ (register & 1 ? 0x82f63b78 : 0);
  }
  return ~register >>> 0;
}

test(`messages of any length have the checksum of the definition (seed ${seed})`, () => {
  // These are near no bytes, the shortest folded message, and one and two whole windows.
  const edges = [20, 2048, 16_384 + REMAINDER_BYTES, 32_768 + REMAINDER_BYTES].flatMap((edge) =>
    Array.from({ length: 40 }, (_, i) => edge - 20 + i),
  );
  const others = Array.from({ length: rounds(20) }, () => below(69_000));
  for (const length of [...edges, ...others]) {
    const part = bytes.subarray(below(100));
    const start = below(100);
    const before = below(2 ** 32);
    const expected = bitwise(part.subarray(start, start + length), before);
    expect([length, crc32c(part, start, start + length, before)]).toEqual([length, expected]);
  }
});

test("an end beyond the bytes, as a damaged file may give, does not throw", () => {
  const part = bytes.subarray(0, 5000);
  expect(() => crc32c(part, 3, 6000)).not.toThrow();
});

test("the SIMD build and the scalar build both keep a message's checksum", () => {
  expect(builds).toHaveLength(2);
  for (const build of builds) {
    const kernel = new FoldKernel([build]);
    for (const length of [REMAINDER_BYTES + FOLD_STEP, 40_000]) {
      const remainder = kernel.shorten(bytes, 1, length, ~0);
      const expected = bitwise(bytes.subarray(1, 1 + length));
      expect(bitwise(remainder.subarray(0, REMAINDER_BYTES), ~0)).toBe(expected);
    }
  }
});
