import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { RE2JS } from "re2js";
import { literalPrefix } from "./pattern.ts";

const textOf = (...parts: string[]) => fc.string({ unit: fc.constantFrom(...parts), maxLength: 6 });

test("the literal prefix stops before the first character that may be absent", () => {
  expect(["/api(/|$)(.*)", "^/files?", "/a|/b", "(?i)/a", "/v[0-9]"].map(literalPrefix)).toEqual([
    "/api",
    "/file",
    "",
    "",
    "/v",
  ]);
});

test("every match starts with the literal prefix", async () => {
  const sources = textOf(
    "a",
    "b",
    "/",
    "|",
    "(a|b)",
    "(|)",
    "?",
    "*",
    "+",
    "{0}",
    "[|(]",
    "\\|",
    ".",
    "(?i)",
  );
  await fc.assert(
    fc.property(sources, textOf("a", "b", "/"), (source, text) => {
      const matches = () => RE2JS.compile(source).testExact(text);
      fc.pre(!Error.isError(attempt(matches)));
      return !matches() || text.startsWith(literalPrefix(source));
    }),
    { numRuns: 500 },
  );
});

function attempt(run: () => unknown): unknown {
  try {
    return run();
  } catch (error) {
    return error;
  }
}
