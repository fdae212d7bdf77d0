// Reading JSON text as Go's decoder does: the same errors, and duplicate
// members reported by path. Well-formed text without duplicates is read by
// JSON.parse; a slower scanner runs only to locate a syntax error or duplicate keys.
import { type LongIntegerReport, parseJsonWithReport } from "./exact.ts";
import { JsonSyntaxError, scanJson } from "./json-syntax.ts";

export { JsonSyntaxError };

export interface StrictJson extends LongIntegerReport {
  value: unknown;
  /** Paths of duplicate keys, such as "spec.replicas" or "items[0].name". The last value wins. */
  duplicates: string[];
}

/** Parses JSON text as `parseJson` does. Throws a JsonSyntaxError with Go's text. */
export function parseJsonStrict(text: string): StrictJson {
  try {
    return parse(text);
  } catch (error) {
    // Very deep nesting overflows the stack.
    if (error instanceof RangeError)
      throw new JsonSyntaxError(`exceeded max depth of ${MAX_DEPTH}`, 0, { cause: error });
    throw error;
  }
}

function parse(text: string): StrictJson {
  const { value, hasLongIntegers } = parseJsonWithReport(text);
  if (countColons(text) === countMembers(value)) return { value, hasLongIntegers, duplicates: [] };
  return { value, hasLongIntegers, duplicates: scanJson(text) };
}

/** Counts the colons outside strings: one per member. The text must be valid JSON. */
function countColons(text: string): number {
  let count = 0;
  let offset = 0;
  for (;;) {
    const quote = text.indexOf('"', offset);
    const end = quote < 0 ? text.length : quote;
    for (let i = offset; i < end; i++) if (text.charCodeAt(i) === 58) count++;
    if (quote < 0) return count;
    offset = quote + 1;
    for (;;) {
      const close = text.indexOf('"', offset);
      let slashes = 0;
      while (text.charCodeAt(close - 1 - slashes) === 92) slashes++;
      offset = close + 1;
      if (slashes % 2 === 0) break;
    }
  }
}

/** Go's nesting limit. */
export const MAX_DEPTH = 10_000;

/**
 * Counts members. Throws a RangeError if the value is too deep, because recursive code could later
 * overflow the stack on it.
 */
function countMembers(value: unknown, depth = 1): number {
  if (typeof value !== "object" || value === null) return 0;
  if (depth > MAX_DEPTH) throw new RangeError("too deep");
  let count = 0;
  if (Array.isArray(value)) for (const v of value) count += countMembers(v, depth + 1);
  else
    for (const key in value) {
      const v = (value as Record<string, unknown>)[key];
      count += typeof v === "object" && v !== null ? 1 + countMembers(v, depth + 1) : 1;
    }
  return count;
}
