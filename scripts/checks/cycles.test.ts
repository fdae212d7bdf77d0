import { expect, test } from "bun:test";
import { shortestCycles } from "./cycles.ts";

const graph = (text: string) =>
  new Map(
    text.split(" ").map((edge) => {
      const [from, to = ""] = edge.split(":") as [string, string];
      return [from, new Set(to.split(""))] as const;
    }),
  );

test.each([
  ["a:b b:c c:", []],
  ["a:bc b:d c:d d:", []],
  ["a:b b:a", [["a", "b"]]],
  ["a:a", [["a"]]],
  [
    "a:b b:c c:ab d:a",
    [
      ["a", "b", "c"],
      ["b", "c"],
    ],
  ],
  [
    "a:b b:a c:d d:c",
    [
      ["a", "b"],
      ["c", "d"],
    ],
  ],
])("the cycles of %s", (text, cycles) => {
  expect(shortestCycles(graph(text))).toEqual(cycles);
});
