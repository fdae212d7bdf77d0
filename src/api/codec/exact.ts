// Integers beyond 2^53. Custom resources keep all 64 bits, as in Go, so these integers are held as BigInts, which
// JSON.stringify writes as plain numbers.

import { enableBigIntJson } from "../../platform/bigint-json.ts";
import { setKey } from "../equal.ts";

type Reviver = (this: unknown, key: string, value: unknown, context: { readonly source: string }) => unknown;
const json = JSON as unknown as { parse(text: string, reviver: Reviver): unknown };

/** Whether JSON.rawJSON and a reviver's source text are available. Node.js 20 lacks both, but only client code runs on Node.js. */
export const hasExactJson = "rawJSON" in JSON;

if (hasExactJson) enableBigIntJson();

/** Matches numbers that are too long for a double. */
const LONG = /\d{16}/;
const INTEGER = /^-?\d+$/;
/** Outside this range, Go also decodes a number as a float. */
const [MIN_INT64, MAX_INT64] = [-(2n ** 63n), 2n ** 63n - 1n];

/** Whether a text may contain an integer beyond 2^53. */
export const hasLongNumber = (text: string): boolean => LONG.test(text);

const fitsInt64 = (integer: bigint) => integer >= MIN_INT64 && integer <= MAX_INT64;

/** Converts a parser's BigInts to numbers, except for int64 values that a double would round. */
export function narrowBigInts(value: unknown): unknown {
  if (typeof value === "bigint") return fitsInt64(value) && !Number.isSafeInteger(Number(value)) ? value : Number(value);
  if (Array.isArray(value)) return value.map(narrowBigInts);
  if (typeof value !== "object" || value === null) return value;
  for (const [key, member] of Object.entries(value)) setKey(value as Record<string, unknown>, key, narrowBigInts(member));
  return value;
}

/** Like JSON.parse, but returns int64 values beyond 2^53 as BigInts instead of rounding them. */
export function parseJsonInt64(text: string): unknown {
  if (!hasLongNumber(text)) return JSON.parse(text);
  return json.parse(text, (_, value, { source }) => {
    if (typeof value !== "number" || Number.isSafeInteger(value) || !INTEGER.test(source)) return value;
    const integer = BigInt(source);
    return fitsInt64(integer) ? integer : value;
  });
}
