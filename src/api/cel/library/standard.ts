// CEL's standard library: conversions, size() and string functions.
import {
  add,
  cost,
  exactly,
  type Functions,
  global,
  method,
  multiply,
  REGEX_COST_FACTOR,
  type Sizes,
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
  param,
  stringType,
  type Type,
  timestampType,
  typeOf,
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
import { regex } from "./regex.ts";
import { formatDuration, formatTimestamp, fromSeconds, parseDuration, parseTimestamp, toSeconds } from "./time.ts";

const typeA = param("A");
const typeB = param("B");

const noConversion = (from: Type, to: Type) => new CelError(`type conversion error from '${from.name}' to '${to.name}'`);

const identityConversion = (t: Type) => global(`${t.kind}_to_${t.kind}`, [t], t, (v: Value) => v);
const size = (v: Value) => BigInt(sizeOf(v));

/** Parses an integer as Go's strconv does. */
function parseInteger(text: string, to: Type): bigint {
  if (!/^[+-]?\d+$/.test(text)) throw noConversion(stringType, to);
  const value = BigInt(text.replace(/^\+/, ""));
  const fits = to === intType ? value >= -(2n ** 63n) && value < 2n ** 63n : !/^[+-]/.test(text) && value < 2n ** 64n;
  if (!fits) throw noConversion(stringType, to);
  return value;
}

function parseDouble(text: string): number {
  if (/^[+-]?(inf|infinity)$/i.test(text)) return text.startsWith("-") ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  if (/^nan$/i.test(text)) return Number.NaN;
  const value = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
  if (!Number.isFinite(value)) throw noConversion(stringType, doubleType);
  return value;
}

const booleans: Readonly<Record<string, boolean>> = Object.fromEntries([
  ...["1", "t", "T", "true", "TRUE", "True"].map((t) => [t, true]),
  ...["0", "f", "F", "false", "FALSE", "False"].map((t) => [t, false]),
]);

function parseBool(text: string): boolean {
  if (!Object.hasOwn(booleans, text)) throw noConversion(stringType, boolType);
  return booleans[text]!;
}

function truncated(value: number, limit: typeof int | typeof uint): Value {
  const isTooSmall = limit === int ? value <= -(2 ** 63) : value < 0;
  if (isTooSmall || !Number.isFinite(value)) throw new CelError(limit === int ? "integer overflow" : "unsigned integer overflow");
  return limit(BigInt(Math.trunc(value)));
}

function utf8(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw new CelError("invalid UTF-8 in bytes, cannot convert to string");
  }
}

/** Replaces a parser's error with the generic conversion error. */
const orNoConversion =
  <T extends Value>(parse: (text: string) => T, to: Type) =>
  (text: string): T => {
    try {
      return parse(text);
    } catch (e) {
      if (e instanceof CelError && e.message !== "timestamp overflow") throw noConversion(stringType, to);
      throw e;
    }
  };

const searchCost = (s: Sizes) => ({
  cost: multiply(scale(add(s.of(0), exactly(1)), STRING_COST_FACTOR), scale(s.of(1), REGEX_COST_FACTOR)),
});
/** The cost of startsWith() and endsWith(). The estimate uses the argument's length, and the runtime cost uses the receiver's length. */
const affixCost = cost(
  (s) => ({ cost: scale(s.of(1), STRING_COST_FACTOR) }),
  ([text]) => Math.ceil(sizeOf(text!) * STRING_COST_FACTOR),
);

export const standard: Functions = {
  size: [
    ...[stringType, bytesType, list(typeA), map(typeA, typeB)].flatMap((t) => [
      global(`size_${t.kind}`, [t], intType, size),
      method(`${t.kind}_size`, [t], intType, size),
    ]),
  ],
  type: [global("type", [typeA], typeOf(typeA), (v: Value) => new TypeValue(runtimeType(v)))],
  dyn: [global("to_dyn", [typeA], dynType, (v: Value) => v)],
  bool: [identityConversion(boolType), global("string_to_bool", [stringType], boolType, parseBool)],
  bytes: [
    identityConversion(bytesType),
    global(
      "string_to_bytes",
      [stringType],
      bytesType,
      (s: string) => new Uint8Array(Buffer.from(s)),
      cost((s) => ({
        cost: scale(s.of(0), STRING_COST_FACTOR),
        size: { min: s.of(0).min, max: s.of(0).max * 4 },
      })),
    ),
  ],
  double: [
    identityConversion(doubleType),
    global("int64_to_double", [intType], doubleType, Number),
    global("uint64_to_double", [uintType], doubleType, (u: Uint) => Number(u.value)),
    global("string_to_double", [stringType], doubleType, parseDouble),
  ],
  duration: [
    identityConversion(durationType),
    global("int64_to_duration", [intType], durationType, (nanos: bigint) => new Duration(nanos)),
    global("string_to_duration", [stringType], durationType, orNoConversion(parseDuration, durationType)),
  ],
  int: [
    identityConversion(intType),
    global("double_to_int64", [doubleType], intType, (d: number) => truncated(d, int)),
    global("duration_to_int64", [durationType], intType, (d: Duration) => d.nanos),
    global("string_to_int64", [stringType], intType, (s: string) => parseInteger(s, intType)),
    global("timestamp_to_int64", [timestampType], intType, toSeconds),
    global("uint64_to_int64", [uintType], intType, (u: Uint) => int(u.value)),
  ],
  uint: [
    identityConversion(uintType),
    global("double_to_uint64", [doubleType], uintType, (d: number) => truncated(d, uint)),
    global("int64_to_uint64", [intType], uintType, uint),
    global("string_to_uint64", [stringType], uintType, (s: string) => uint(parseInteger(s, uintType))),
  ],
  string: [
    identityConversion(stringType),
    global("bool_to_string", [boolType], stringType, String),
    global(
      "bytes_to_string",
      [bytesType],
      stringType,
      utf8,
      cost((s) => ({
        cost: scale(s.of(0), STRING_COST_FACTOR),
        size: { min: Math.floor(s.of(0).min / 4), max: s.of(0).max },
      })),
    ),
    global("double_to_string", [doubleType], stringType, formatDouble),
    global("duration_to_string", [durationType], stringType, formatDuration),
    global("int64_to_string", [intType], stringType, String),
    global("timestamp_to_string", [timestampType], stringType, formatTimestamp),
    global("uint64_to_string", [uintType], stringType, (u: Uint) => String(u.value)),
  ],
  timestamp: [
    global("timestamp_to_timestamp", [timestampType], timestampType, (t: Timestamp) => t),
    global("int64_to_timestamp", [intType], timestampType, fromSeconds),
    global("string_to_timestamp", [stringType], timestampType, orNoConversion(parseTimestamp, timestampType)),
  ],
  contains: [
    method(
      "contains_string",
      [stringType, stringType],
      boolType,
      (s: string, part: string) => s.includes(part),
      cost((s) => ({
        cost: multiply(scale(s.of(0), STRING_COST_FACTOR), scale(s.of(1), STRING_COST_FACTOR)),
      })),
    ),
  ],
  startsWith: [
    method("starts_with_string", [stringType, stringType], boolType, (s: string, part: string) => s.startsWith(part), affixCost),
  ],
  endsWith: [method("ends_with_string", [stringType, stringType], boolType, (s: string, part: string) => s.endsWith(part), affixCost)],
  matches: [
    global("matches", [stringType, stringType], boolType, (s: string, pattern: string) => regex(pattern).matcher(s).find()),
    method(
      "matches_string",
      [stringType, stringType],
      boolType,
      (s: string, pattern: string) => regex(pattern).matcher(s).find(),
      cost(searchCost),
    ),
  ],
  find: [
    method(
      "string_find_string",
      [stringType, stringType],
      stringType,
      (s: string, pattern: string) => findAll(s, pattern, 1n)[0] ?? "",
      cost((s) => ({
        ...searchCost(s),
        size: { min: 0, max: s.of(0).max },
      })),
    ),
  ],
  findAll: [
    method(
      "string_find_all_string",
      [stringType, stringType],
      list(stringType),
      (s: string, pattern: string) => new List(findAll(s, pattern, -1n)),
      cost((s) => ({
        ...searchCost(s),
        size: { min: 0, max: s.of(0).max },
      })),
    ),
    method(
      "string_find_all_string_int",
      [stringType, stringType, intType],
      list(stringType),
      (s: string, pattern: string, max: bigint) => new List(findAll(s, pattern, max)),
      cost((s) => ({
        ...searchCost(s),
        size: { min: 0, max: s.of(0).max },
      })),
    ),
  ],
};

function findAll(text: string, pattern: string, max: bigint): string[] {
  const matcher = regex(pattern).matcher(text);
  const found: string[] = [];
  while ((max < 0n || BigInt(found.length) < max) && matcher.find()) found.push(matcher.group() ?? "");
  return found;
}
