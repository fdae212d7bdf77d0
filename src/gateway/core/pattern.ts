// Regular expressions of routes and annotations. RE2 takes linear time, which the data path can
// limit for each request.
import { RE2JS } from "re2js";
import { LruCache } from "../../platform/model/lru-cache.ts";
import { compileRE2 } from "../../platform/re2.ts";
import { UnsupportedValue } from "../model/errors.ts";
import type { Pattern } from "../model/table.ts";

/**
 * Limits the size of a compiled regex. RE2's match time is O(instructions × input length), and all
 * routes share one thread.
 */
const MAX_INSTRUCTIONS = 1000;
/**
 * Limits the number of capture groups, because RE2 copies all capture positions at each step when
 * it extracts groups.
 */
const MAX_GROUPS = 32;
/**
 * Limits the length of a regex, to bound its compile time. The HTTPRoute and GRPCRoute CRDs have
 * the same upper limit.
 */
const MAX_LENGTH = 4096;

/**
 * "whole" must match all of a text. "location" must match at its start, ignoring case. "search" may
 * match anywhere.
 */
type Mode = "whole" | "location" | "search";

/** Compiled patterns are cached, because every change of an object triggers a new plan. */
const compiled = new LruCache<Pattern | UnsupportedValue>(4096);

/**
 * Returns the literal prefix of a regex, such as "/api/v" for "/api/v[0-9]+". Returns "" if the
 * regex is too complex to analyze.
 */
export function literalPrefix(source: string): string {
  if (
    source.includes("|") &&
    (/[[\\]/.test(source) || source.replace(/\([^()]*\)/g, "").includes("|"))
  )
    return "";
  return /^\^?([\w/-]*)(?![*?{])/.exec(source)?.[1] ?? "";
}

function compile(source: string, mode: Mode): RE2JS {
  try {
    return mode === "location"
      ? compileRE2(`^${source}`, RE2JS.CASE_INSENSITIVE | RE2JS.DOTALL)
      : compileRE2(source);
  } catch (error) {
    throw new UnsupportedValue(
      `Invalid regular expression ${JSON.stringify(source)}: ${(error as Error).message}`,
    );
  }
}

function newPattern(source: string, mode: Mode): Pattern {
  if (source.length > MAX_LENGTH)
    throw new UnsupportedValue(`A regular expression is longer than ${MAX_LENGTH} characters`);
  const program = compile(source, mode);
  const size = program.programSize();
  const tooLarge = (count: number, what: string, limit: number) =>
    new UnsupportedValue(
      `The regular expression ${JSON.stringify(source)} has ${count} ${what}, and the limit is ${limit}`,
    );
  if (size > MAX_INSTRUCTIONS) throw tooLarge(size, "instructions", MAX_INSTRUCTIONS);
  if (mode === "location" && program.groupCount() > MAX_GROUPS)
    throw tooLarge(program.groupCount(), "groups", MAX_GROUPS);
  const prefix = mode === "search" ? "" : literalPrefix(source).toLowerCase();
  const mayMatch = (text: string) => text.slice(0, prefix.length).toLowerCase() === prefix;
  return {
    groupNumbers: new Map(Object.entries(program.namedGroups())),
    cost: (text) => (mayMatch(text) ? size * text.length : 0),
    test: (text) =>
      mayMatch(text) && (mode === "whole" ? program.testExact(text) : program.test(text)),
    groups(text) {
      const matcher = program.matcher(text);
      return matcher.find()
        ? Array.from({ length: program.groupCount() + 1 }, (_, i) => matcher.group(i) ?? "")
        : undefined;
    },
  };
}

/** @throws {UnsupportedValue} */
export function compilePattern(source: string, mode: Mode = "whole"): Pattern {
  const key = `${mode} ${source}`;
  const known = compiled.get(key);
  if (known instanceof UnsupportedValue) throw known;
  try {
    const created = known ?? newPattern(source, mode);
    compiled.set(key, created);
    return created;
  } catch (error) {
    throw error instanceof UnsupportedValue ? compiled.set(key, error) : error;
  }
}
