// Version 2 of cel-go's strings extension. Positions count code points, not UTF-16 units.

import { Buffer } from "../../../platform/buffer.ts";
import {
  type CallArguments,
  cost,
  type Functions,
  globalOverload,
  memberOverload,
  type Overload,
  type Range,
  STRING_COST_FACTOR,
  scale,
  stringScanCost,
} from "../model/functions.ts";
import { dynType, intType, list, stringType } from "../model/types.ts";
import { CelError, List, type Value } from "../model/values.ts";
import { format } from "./format.ts";

const outOfRange = (at: bigint) => new CelError(`index out of range: ${at}`);

function charAt(text: string, at: bigint): string {
  const runes = [...text];
  if (at < 0n || at > runes.length) throw outOfRange(at);
  return runes[Number(at)] ?? "";
}

/** Converts the code point index `n` to a UTF-16 offset. */
const unitsBefore = (runes: readonly string[], n: number): number =>
  runes.slice(0, n).join("").length;

function indexOf(text: string, part: string, from = 0n): bigint {
  if (part === "") return from;
  const runes = [...text];
  if (from < 0n) throw outOfRange(from);
  if (from >= runes.length) return -1n;
  const at = text.indexOf(part, unitsBefore(runes, Number(from)));
  return at < 0 ? -1n : BigInt([...text.slice(0, at)].length);
}

function lastIndexOf(text: string, part: string, from?: bigint): bigint {
  const runes = [...text];
  if (part === "") return from ?? BigInt(runes.length);
  if (from !== undefined && from < 0n) throw outOfRange(from);
  if (from !== undefined && from >= runes.length) return -1n;
  const at = text.lastIndexOf(
    part,
    from === undefined ? undefined : unitsBefore(runes, Number(from)),
  );
  return at < 0 ? -1n : BigInt([...text.slice(0, at)].length);
}

/**
 * An overload of lastIndexOf() as 1.33 has it, which starts at the last character even if there is
 * none.
 */
export function failingOnEmptyString(overload: Overload): Overload {
  if (overload.id !== "string_last_index_of_string") return overload;
  return {
    ...overload,
    call: (text, part) =>
      lastIndexOf(text as string, part as string, text === "" && part !== "" ? -1n : undefined),
  };
}

function substring(text: string, start: bigint, end?: bigint): string {
  const runes = [...text];
  if (end !== undefined && start > end)
    throw new CelError(`invalid substring range. start: ${start}, end: ${end}`);
  if (start < 0n || start > runes.length) throw outOfRange(start);
  if (end !== undefined && end > runes.length) throw outOfRange(end);
  return runes.slice(Number(start), end === undefined ? undefined : Number(end)).join("");
}

function replace(text: string, from: string, to: string, max = -1n): string {
  if (max < 0n) return text.replaceAll(from, () => to);
  let left = max;
  return text.replaceAll(from, (found) => (left-- > 0n ? to : found));
}

function split(text: string, separator: string, max = -1n): List {
  const parts = separator === "" ? [...text] : text.split(separator);
  if (max < 0n || parts.length <= max) return new List(parts);
  const kept = Number(max);
  return new List(
    kept === 0 ? [] : [...parts.slice(0, kept - 1), parts.slice(kept - 1).join(separator)],
  );
}

/** Trims Unicode white space, as Go's strings.TrimSpace does. */
const trim = (text: string) => text.replace(/^\p{White_Space}+|\p{White_Space}+$/gu, "");

const escaped: Readonly<Record<string, string>> = {
  "\x07": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
  "\\": "\\\\",
  '"': '\\"',
};
const quote = (text: string) =>
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is quoted
  `"${text.toWellFormed().replace(/[\x07\b\f\n\r\t\v\\"]/g, (c) => escaped[c]!)}"`;

/**
 * The cost of indexOf() and lastIndexOf(). The runtime cost is based on the string's length in
 * bytes.
 */
const searchCost = cost(
  (s) => ({ cost: scale(s.sizeOf(0), STRING_COST_FACTOR) }),
  ([text]) => Math.trunc(Buffer.byteLength(text as string) * STRING_COST_FACTOR),
);
const sameSizeCost = cost((s) => ({
  cost: scale(s.sizeOf(0), STRING_COST_FACTOR),
  size: s.sizeOf(0),
}));

/** The maximum length of a string after replacements. */
function sizeAfterReplace(s: CallArguments): Range {
  const [text, from, to] = [s.sizeOf(0), s.sizeOf(1), s.sizeOf(2)];
  const bound = (length: number, part: number, replacementLength: number, keepsLength: boolean) =>
    // An empty pattern matches between any two characters. A non-empty pattern matches at most
    // length / part times.
    part === 0
      ? (length + 1) * replacementLength + length
      : keepsLength
        ? length
        : Math.ceil(length / part) * replacementLength;
  return {
    min: bound(text.min, from.max, to.min, from.max <= to.min),
    max: bound(text.max, from.min, to.max, to.max <= from.min) || 0,
  };
}
const replaceCost = cost((s) => ({
  cost: scale(s.sizeOf(0), 2 * STRING_COST_FACTOR),
  size: sizeAfterReplace(s),
}));
const splitCost = cost((s) => {
  const max = s.constant(2);
  return {
    cost: scale(s.sizeOf(0), 2 * STRING_COST_FACTOR),
    size: {
      min: 0,
      max: typeof max === "bigint" ? Number(BigInt.asUintN(64, max)) : s.sizeOf(0).max,
    },
  };
});

const lower = (text: string) => text.replace(/[A-Z]+/g, (t) => t.toLowerCase());
const upper = (text: string) => text.replace(/[a-z]+/g, (t) => t.toUpperCase());

export const strings: Functions = {
  charAt: [memberOverload("string_char_at_int", [stringType, intType], stringType, charAt)],
  indexOf: [
    memberOverload(
      "string_index_of_string",
      [stringType, stringType],
      intType,
      indexOf,
      searchCost,
    ),
    memberOverload(
      "string_index_of_string_int",
      [stringType, stringType, intType],
      intType,
      indexOf,
      searchCost,
    ),
  ],
  lastIndexOf: [
    memberOverload(
      "string_last_index_of_string",
      [stringType, stringType],
      intType,
      lastIndexOf,
      searchCost,
    ),
    memberOverload(
      "string_last_index_of_string_int",
      [stringType, stringType, intType],
      intType,
      lastIndexOf,
      searchCost,
    ),
  ],
  lowerAscii: [memberOverload("string_lower_ascii", [stringType], stringType, lower, sameSizeCost)],
  upperAscii: [memberOverload("string_upper_ascii", [stringType], stringType, upper, sameSizeCost)],
  replace: [
    memberOverload(
      "string_replace_string_string",
      [stringType, stringType, stringType],
      stringType,
      replace,
      replaceCost,
    ),
    memberOverload(
      "string_replace_string_string_int",
      [stringType, stringType, stringType, intType],
      stringType,
      replace,
      replaceCost,
    ),
  ],
  split: [
    memberOverload(
      "string_split_string",
      [stringType, stringType],
      list(stringType),
      split,
      splitCost,
    ),
    memberOverload(
      "string_split_string_int",
      [stringType, stringType, intType],
      list(stringType),
      split,
      splitCost,
    ),
  ],
  substring: [
    memberOverload(
      "string_substring_int",
      [stringType, intType],
      stringType,
      substring,
      sameSizeCost,
    ),
    memberOverload(
      "string_substring_int_int",
      [stringType, intType, intType],
      stringType,
      substring,
      sameSizeCost,
    ),
  ],
  trim: [memberOverload("string_trim", [stringType], stringType, trim, sameSizeCost)],
  format: [
    memberOverload(
      "string_format",
      [stringType, list(dynType)],
      stringType,
      (template: string, args: List) => format(template, args.items as Value[]),
      stringScanCost(),
    ),
  ],
  "strings.quote": [
    globalOverload(
      "strings_quote",
      [stringType],
      stringType,
      quote,
      cost((s) => ({
        cost: scale(s.sizeOf(0), STRING_COST_FACTOR),
        size: { min: s.sizeOf(0).min + 2, max: s.sizeOf(0).max * 2 + 2 },
      })),
    ),
  ],
};

/** Escapes a key for a JSON pointer (RFC 6901). */
const escapeKey = (key: string): string => key.replaceAll("~", "~0").replaceAll("/", "~1");

/** Available only in mutating policies. */
export const jsonPatch: Functions = {
  "jsonpatch.escapeKey": [
    globalOverload(
      "string_jsonpatch_escapeKey_string",
      [stringType],
      stringType,
      escapeKey,
      stringScanCost(),
    ),
  ],
};
