import { expect, test } from "bun:test";
import { compileRE2 } from "./re2.ts";

test.each([
  ["\\p{ASCII}", "a", "é"],
  ["\\p{Letter}", "é", "1"],
  ["\\p{latin}", "a", "α"],
  ["\\P{^decimal number}", "1", "a"],
  ["[\\p{old-italic}\\pn]", "𐌀", "a"],
  ["\\p{LC}", "a", "1"],
  ["(?P<a>x)(?<a>y)", "xy", "xx"],
  ["(?P<a>x)[](?P<a>]+", "xP<", "xy"],
  ["(?P<a>x)[[:digit:](?P<a>]", "xP", "xy"],
  ["(?P<a>x)\\Q(?P<a>\\E", "x(?P<a>", "x("],
  ["\\\\p{ascii}", "\\p{ascii}", "\\p{Ascii}"],
])("%s is read as in Go", (pattern, matching, other) => {
  const compiled = compileRE2(pattern);
  expect([compiled.matches(matching), compiled.matches(other)]).toEqual([true, false]);
});

test("a group with a repeated name keeps its number", () => {
  expect(compileRE2("(?P<a>x)(?P<a>y)").groupCount()).toBe(2);
});

test("an unknown Unicode class is refused", () => {
  expect(() => compileRE2("\\p{Nothing}")).toThrow("invalid character class range");
});
