import { expect, test } from "bun:test";
import { planted, TRACER, traced } from "./mutant.ts";

const source = "return 2 < 1 && 3 < 4";
const at = (text: string, replacement = "true") => {
  const start = source.indexOf(text);
  return { file: "a.ts", start, end: start + text.length, replacement };
};

test("a planted expression binds as the one that it replaces", () => {
  expect(new Function(planted(source, at("2 < 1")))()).toBe(true);
  expect(new Function(planted(source, at("3 < 4", "false || true")))()).toBe(false);
});

test("traced code has the same result, and reports the places that it evaluates", () => {
  const mutants = [at("2 < 1 && 3 < 4"), at("2 < 1"), at("3 < 4"), { ...at("2"), file: "b.ts" }];
  const reached = new Set<number>();
  const run = new Function(TRACER, traced(source, "a.ts", mutants));
  expect(run((index: number) => reached.add(index))).toBe(false);
  expect(reached).toEqual(new Set([0, 1]));
});
