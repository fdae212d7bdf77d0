import { expect, test } from "bun:test";
import { AgeMeter, type Ages, survivingPart } from "./ages.ts";

const START = Date.UTC(2030, 0);
const HOUR = 3_600_000;

type File = [born: number, bytes: number];

function agesOf(files: readonly File[]): Ages {
  const meter = new AgeMeter();
  for (const [born, bytes] of files) meter.add(born, bytes);
  return meter.ages!;
}

const filesFrom = (time: number, length: number, interval: number, bytes = 100): File[] =>
  Array.from({ length }, (_, i) => [time + i * interval, bytes]);

const year = filesFrom(START, 8760, HOUR);
const end = year.at(-1)![0];
const few = filesFrom(START, 4, 1);
const loaded: File[] = [...year, [end, 1e9]];

test.each<[string, File[], File[], number]>([
  ["nothing has changed", year, year.toReversed(), 1],
  ["a few files are joined by very many", few, [...few, ...year.slice(1)], 1],
  ["every other file is deleted", year, year.filter((_, i) => i % 2 === 0), 0.5],
  ["the files are cut", few, filesFrom(START, 4, 1, 25), 0.25],
  ["one file grows, and the others are deleted", few, [[START, 1e6]], 0.25],
  ["all is made anew just after the last file", loaded, [[end + 1, 2e9]], 0],
  ["the file system has no times of birth", filesFrom(0, 4, 0), filesFrom(0, 3, 0), 0.75],
])("finds the part of a volume that survives if %s", (_, earlier, later, part) => {
  expect(survivingPart(agesOf(earlier), agesOf(later))).toBeCloseTo(part);
});

test("a volume of any number of files has a small description, and an empty one has none", () => {
  expect(agesOf(year).bytes.length).toBeWithin(128, 257);
  expect(new AgeMeter().ages).toBeUndefined();
});
