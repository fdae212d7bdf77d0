import { expect, test } from "bun:test";
import { diffLines } from "./diff.ts";

test("texts of 50 000 lines that differ at both ends give only the changed lines", () => {
  const middle = Array.from({ length: 50_000 }, (_, i) => (i % 2 ? "type: string" : `field${i}:`));
  const lines = diffLines(["a", ...middle, "y"].join("\n"), ["b", "c", ...middle, "z"].join("\n"));
  expect(lines.filter(({ mark }) => mark !== " ").map(({ mark, text }) => mark + text)).toEqual([
    "-a",
    "+b",
    "+c",
    "-y",
    "+z",
  ]);
});
