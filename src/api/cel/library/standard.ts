// CEL's standard library: conversions, size() and string functions.

import { Buffer } from "../../../platform/buffer.ts";
import {
  add,
  type CallArguments,
  cost,
  exactRange,
  type Functions,
  globalOverload,
  memberOverload,
  multiply,
  REGEX_COST_FACTOR,
  STRING_COST_FACTOR,
  scale,
} from "../model/functions.ts";
import {
  boolType,
  bytesType,
  doubleType,
  durationType,
  dynType,
  intType,
  list,
  map,
  stringType,
  type Type,
  timestampType,
  typeOf,
  typeParam,
  uintType,
} from "../model/types.ts";
import {
  CelError,
  Duration,
  int,
  List,
  runtimeType,
  sizeOf,
  type Timestamp,
  TypeValue,
  type Uint,
  uint,
  type Value,
} from "../model/values.ts";
import { formatDouble } from "./format.ts";
import { compileRegex } from "./regex.ts";
import {
  formatDuration,
  formatTimestamp,
  fromSeconds,
  parseDuration,
  parseTimestamp,
  toSeconds,
} from "./time.ts";

const typeA = typeParam("A");
const typeB = typeParam("B");

const conversionError = (from: Type, to: Type) =>
  new CelError(`type conversion error from '${from.name}' to '${to.name}'`);

const identityConversion = (t: Type) =>
  globalOverload(`${t.kind}_to_${t.kind}`, [t], t, (v: Value) => v);
const size = (v: Value) => BigInt(sizeOf(v));

/** Parses an integer as Go's strconv does. */
function parseInteger(text: string, to: Type): bigint {
  if (!/^[+-]?\d+$/.test(text)) throw conversionError(stringType, to);
  const value = BigInt(text.replace(/^\+/, ""));
  const fits =
    to === intType
      ? value >= -(2n ** 63n) && value < 2n ** 63n
      : !/^[+-]/.test(text) && value < 2n ** 64n;
  if (!fits) throw conversionError(stringType, to);
  return value;
}

function parseDouble(text: string): number {
  if (/^[+-]?(inf|infinity)$/i.test(text))
    return text.startsWith("-") ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  if (/^nan$/i.test(text)) return Number.NaN;
  const value = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
  if (!Number.isFinite(value)) throw conversionError(stringType, doubleType);
  return value;
}

const booleans: Readonly<Record<string, boolean>> = Object.fromEntries([
  ...["1", "t", "T", "true", "TRUE", "True"].map((t) => [t, true]),
  ...["0", "f", "F", "false", "FALSE", "False"].map((t) => [t, false]),
]);

function parseBool(text: string): boolean {
  if (!Object.hasOwn(booleans, text)) throw conversionError(stringType, boolType);
  return booleans[text]!;
}

function truncated(value: number, toChecked: typeof int | typeof uint): Value {
  const isTooSmall = toChecked === int ? value <= -(2 ** 63) : value < 0;
  if (isTooSmall || !Number.isFinite(value))
    throw new CelError(toChecked === int ? "integer overflow" : "unsigned integer overflow");
  return toChecked(BigInt(Math.trunc(value)));
}

function utf8(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw new CelError("invalid UTF-8 in bytes, cannot convert to string");
  }
}

/** Replaces a parser's error with the generic conversion error. */
const withConversionError =
  <T extends Value>(parse: (text: string) => T, to: Type) =>
  (text: string): T => {
    try {
      return parse(text);
    } catch (e) {
      if (e instanceof CelError && e.message !== "timestamp overflow")
        throw conversionError(stringType, to);
      throw e;
    }
  };

const searchCost = (s: CallArguments) => ({
  cost: multiply(
    scale(add(s.sizeOf(0), exactRange(1)), STRING_COST_FACTOR),
    scale(s.sizeOf(1), REGEX_COST_FACTOR),
  ),
});
/**
 * The cost of startsWith() and endsWith(). The estimate uses the argument's length, and the runtime
 * cost uses the receiver's length.
 */
const affixCost = cost(
  (s) => ({ cost: scale(s.sizeOf(1), STRING_COST_FACTOR) }),
  ([text]) => Math.ceil(sizeOf(text!) * STRING_COST_FACTOR),
);

export const standard: Functions = {
  size: [
    ...[stringType, bytesType, list(typeA), map(typeA, typeB)].flatMap((t) => [
      globalOverload(`size_${t.kind}`, [t], intType, size),
      memberOverload(`${t.kind}_size`, [t], intType, size),
    ]),
  ],
  type: [
    globalOverload("type", [typeA], typeOf(typeA), (v: Value) => new TypeValue(runtimeType(v))),
  ],
  dyn: [globalOverload("to_dyn", [typeA], dynType, (v: Value) => v)],
  bool: [
    identityConversion(boolType),
    globalOverload("string_to_bool", [stringType], boolType, parseBool),
  ],
  bytes: [
    identityConversion(bytesType),
    globalOverload(
      "string_to_bytes",
      [stringType],
      bytesType,
      (s: string) => new Uint8Array(Buffer.from(s)),
      cost((s) => ({
        cost: scale(s.sizeOf(0), STRING_COST_FACTOR),
        size: { min: s.sizeOf(0).min, max: s.sizeOf(0).max * 4 },
      })),
    ),
  ],
  double: [
    identityConversion(doubleType),
    globalOverload("int64_to_double", [intType], doubleType, Number),
    globalOverload("uint64_to_double", [uintType], doubleType, (u: Uint) => Number(u.value)),
    globalOverload("string_to_double", [stringType], doubleType, parseDouble),
  ],
  duration: [
    identityConversion(durationType),
    globalOverload(
      "int64_to_duration",
      [intType],
      durationType,
      (nanos: bigint) => new Duration(nanos),
    ),
    globalOverload(
      "string_to_duration",
      [stringType],
      durationType,
      withConversionError(parseDuration, durationType),
    ),
  ],
  int: [
    identityConversion(intType),
    globalOverload("double_to_int64", [doubleType], intType, (d: number) => truncated(d, int)),
    globalOverload("duration_to_int64", [durationType], intType, (d: Duration) => d.nanos),
    globalOverload("string_to_int64", [stringType], intType, (s: string) =>
      parseInteger(s, intType),
    ),
    globalOverload("timestamp_to_int64", [timestampType], intType, toSeconds),
    globalOverload("uint64_to_int64", [uintType], intType, (u: Uint) => int(u.value)),
  ],
  uint: [
    identityConversion(uintType),
    globalOverload("double_to_uint64", [doubleType], uintType, (d: number) => truncated(d, uint)),
    globalOverload("int64_to_uint64", [intType], uintType, uint),
    globalOverload("string_to_uint64", [stringType], uintType, (s: string) =>
      uint(parseInteger(s, uintType)),
    ),
  ],
  string: [
    identityConversion(stringType),
    globalOverload("bool_to_string", [boolType], stringType, String),
    globalOverload(
      "bytes_to_string",
      [bytesType],
      stringType,
      utf8,
      cost((s) => ({
        cost: scale(s.sizeOf(0), STRING_COST_FACTOR),
        size: { min: Math.floor(s.sizeOf(0).min / 4), max: s.sizeOf(0).max },
      })),
    ),
    globalOverload("double_to_string", [doubleType], stringType, formatDouble),
    globalOverload("duration_to_string", [durationType], stringType, formatDuration),
    globalOverload("int64_to_string", [intType], stringType, String),
    globalOverload("timestamp_to_string", [timestampType], stringType, formatTimestamp),
    globalOverload("uint64_to_string", [uintType], stringType, (u: Uint) => String(u.value)),
  ],
  timestamp: [
    globalOverload("timestamp_to_timestamp", [timestampType], timestampType, (t: Timestamp) => t),
    globalOverload("int64_to_timestamp", [intType], timestampType, fromSeconds),
    globalOverload(
      "string_to_timestamp",
      [stringType],
      timestampType,
      withConversionError(parseTimestamp, timestampType),
    ),
  ],
  contains: [
    memberOverload(
      "contains_string",
      [stringType, stringType],
      boolType,
      (s: string, part: string) => s.includes(part),
      cost((s) => ({
        cost: multiply(
          scale(s.sizeOf(0), STRING_COST_FACTOR),
          scale(s.sizeOf(1), STRING_COST_FACTOR),
        ),
      })),
    ),
  ],
  startsWith: [
    memberOverload(
      "starts_with_string",
      [stringType, stringType],
      boolType,
      (s: string, part: string) => s.startsWith(part),
      affixCost,
    ),
  ],
  endsWith: [
    memberOverload(
      "ends_with_string",
      [stringType, stringType],
      boolType,
      (s: string, part: string) => s.endsWith(part),
      affixCost,
    ),
  ],
  matches: [
    globalOverload("matches", [stringType, stringType], boolType, (s: string, pattern: string) =>
      compileRegex(pattern).matcher(s).find(),
    ),
    memberOverload(
      "matches_string",
      [stringType, stringType],
      boolType,
      (s: string, pattern: string) => compileRegex(pattern).matcher(s).find(),
      cost(searchCost),
    ),
  ],
  find: [
    memberOverload(
      "string_find_string",
      [stringType, stringType],
      stringType,
      (s: string, pattern: string) => findAll(s, pattern, 1n)[0] ?? "",
      cost((s) => ({
        ...searchCost(s),
        size: { min: 0, max: s.sizeOf(0).max },
      })),
    ),
  ],
  findAll: [
    memberOverload(
      "string_find_all_string",
      [stringType, stringType],
      list(stringType),
      (s: string, pattern: string) => new List(findAll(s, pattern, -1n)),
      cost((s) => ({
        ...searchCost(s),
        size: { min: 0, max: s.sizeOf(0).max },
      })),
    ),
    memberOverload(
      "string_find_all_string_int",
      [stringType, stringType, intType],
      list(stringType),
      (s: string, pattern: string, max: bigint) => new List(findAll(s, pattern, max)),
      cost((s) => ({
        ...searchCost(s),
        size: { min: 0, max: s.sizeOf(0).max },
      })),
    ),
  ],
};

function findAll(text: string, pattern: string, max: bigint): string[] {
  const matcher = compileRegex(pattern).matcher(text);
  const found: string[] = [];
  let previousEnd = -1;
  while ((max < 0n || BigInt(found.length) < max) && matcher.find()) {
    // Go ignores an empty match that directly follows another match.
    if (matcher.end() > previousEnd) found.push(matcher.group() ?? "");
    previousEnd = matcher.end();
  }
  return found;
}
