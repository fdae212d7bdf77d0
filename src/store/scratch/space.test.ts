import { expect, test } from "bun:test";
import { Random } from "../raft/sim/random.ts";
import { FaultyFile, readFaults, writeFaults } from "../testing/scratch.ts";
import { seedsOf } from "../testing/store-pair.ts";
import { type Extent, ScratchSpace } from "./space.ts";

const PAGE = 100;
const randomBytes = (random: Random, length: number): Uint8Array =>
  Uint8Array.from({ length }, () => random.below(256));

test.each(seedsOf(1, 2, 3))(
  "arrays read back whole, and the file is empty once all are freed, seed %d",
  (seed) => {
    const random = new Random(seed);
    const file = new FaultyFile();
    file.hasFault = (fault) => /full|failed write|short/.test(fault) && random.chance(0.1);
    const space = new ScratchSpace(file, PAGE);
    const written = new Map<Extent, Uint8Array>();
    for (let i = 0; i < 2000; i++) {
      const bytes = randomBytes(random, random.pick([1, 30, 50, 99, 100, 101, 350]));
      try {
        written.set(space.write(bytes), bytes);
      } catch (error) {
        expect(String(error)).toMatch(/ENOSPC|EIO/);
      }
      if (written.size < 50) continue;
      const [extent, expected] = random.pick([...written]);
      expect(space.read(extent)).toEqual(expected);
      space.free(extent);
      written.delete(extent);
    }
    for (const extent of written.keys()) space.free(extent);
    space.trim();
    expect(file.bytes.length).toBe(0);
  },
);

test("the file is at most two pages larger than arrays that are freed in their order", () => {
  const file = new FaultyFile();
  const space = new ScratchSpace(file, PAGE);
  const extents: Extent[] = [];
  let largest = 0;
  for (let i = 0; i < 1000; i++) {
    extents.push(space.write(new Uint8Array(70)));
    largest = Math.max(largest, file.bytes.length);
    if (extents.length === 20) space.free(extents.shift()!);
  }
  expect(largest).toBeLessThanOrEqual(20 * 70 + 2 * PAGE);
});

test.each([...writeFaults, ...readFaults])("%s never gives other bytes", (injected) => {
  const file = new FaultyFile();
  const space = new ScratchSpace(file, PAGE);
  const bytes = randomBytes(new Random(1), 250);
  file.hasFault = (fault) => fault === injected;
  const roundTrip = () => space.read(space.write(bytes));
  if (injected.startsWith("short")) expect(roundTrip()).toEqual(bytes);
  else expect(roundTrip).toThrow();
});
