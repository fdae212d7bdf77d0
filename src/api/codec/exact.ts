// Go's 64-bit integers in JavaScript's types. In untyped JSON, such as a custom resource, an int64
// that a double would round is a BigInt. A typed int64 field is always a number. Serialize anything
// that may hold untyped JSON with `stringifyJson`.
import { FOREVER, LARGEST_INT64, stringifyJson } from "../../platform/bigint-json.ts";
import { setKey } from "../equal.ts";
import { JsonSyntaxError, scanJson } from "./json-syntax.ts";

/**
 * The largest double in the range of int64. Go's MaxInt64 rounds to 2^63, which clients cannot
 * decode and protobuf makes negative.
 */
const MAX_INT64_DOUBLE = 2 ** 63 - 1024;

export const fitsInt64 = (integer: bigint): boolean => BigInt.asIntN(64, integer) === integer;

/** The nearest double in the range of int64, or FOREVER for the largest int64. */
export const roundInt64 = (integer: bigint | number): number =>
  integer === LARGEST_INT64
    ? FOREVER
    : Math.max(-MAX_INT64_DOUBLE, Math.min(Number(integer), MAX_INT64_DOUBLE));

/**
 * An integer as untyped JSON holds it. Outside the range of int64, Go also decodes a number as a
 * float.
 */
export const untypedInteger = (integer: bigint): bigint | number =>
  fitsInt64(integer) && !Number.isSafeInteger(Number(integer)) ? integer : Number(integer);

/**
 * The integer that a whole number below 10^21 stands for: the one that JSON shows. Beyond 2^53 its
 * last digits differ from those of the double, so binary formats must write this to agree with
 * JSON.
 */
export const integerOf = (whole: number): bigint =>
  whole === FOREVER ? LARGEST_INT64 : BigInt(String(whole));

/** The number that every media type writes as this integer, or else the integer itself. */
export function numberIfExact(integer: bigint): number | bigint {
  const number = roundInt64(integer);
  return Number.isSafeInteger(number) || integerOf(number) === integer ? number : integer;
}

/** Replaces each BigInt of a decoded value, in place, with the nearest number. */
export function roundIntegers<T>(value: T): T {
  if (typeof value === "bigint") return roundInt64(value) as T;
  if (typeof value !== "object" || value === null) return value;
  for (const [key, member] of Object.entries(value))
    setKey(value as Record<string, unknown>, key, roundIntegers(member));
  return value;
}

/**
 * The end of a number with 16 digits or more. Digests and container IDs have long runs of digits
 * too, but those end in a letter or a quote.
 */
const LONG_INTEGER = /\d{16}(?![\da-zA-Z"])/;

/** Whether a JSON text may have an integer beyond 2^53. */
const hasLongInteger = (text: string): boolean => LONG_INTEGER.test(text);

/** An int64 has at most 19 digits. */
const LONG_INTEGER_SOURCE = /^-?\d{16,19}$/;

function reviveLongInteger(_key: string, value: unknown, context?: { source: string }): unknown {
  return typeof value === "number" && LONG_INTEGER_SOURCE.test(context!.source)
    ? untypedInteger(BigInt(context!.source))
    : value;
}

export interface LongIntegerReport {
  /**
   * False if the JSON has no integer beyond 2^53, as most has not. The value then has no BigInt,
   * and no number that was rounded.
   */
  readonly hasLongIntegers: boolean;
}

/** Like JSON.parse, but an int64 beyond 2^53 becomes a BigInt. */
export function parseJsonWithReport(text: string): { value: unknown } & LongIntegerReport {
  const hasLongIntegers = hasLongInteger(text);
  try {
    // A reviver makes parsing several times slower.
    const value: unknown = hasLongIntegers ? JSON.parse(text, reviveLongInteger) : JSON.parse(text);
    return { value, hasLongIntegers };
  } catch {
    // The engine's message quotes the text, which may be a Secret's.
    scanJson(text);
    throw new JsonSyntaxError("invalid JSON", 0);
  }
}

/** The value of {@link parseJsonWithReport}. */
export const parseJson = (text: string): unknown => parseJsonWithReport(text).value;

export function stringifyJsonWithReport(value: unknown): { text: string } & LongIntegerReport {
  const text = stringifyJson(value);
  return { text, hasLongIntegers: hasLongInteger(text) };
}
