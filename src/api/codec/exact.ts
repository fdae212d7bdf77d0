// Whole numbers that JavaScript would round. Objects of custom kinds keep them
// to the last digit, as Go's 64 bits do: they stand in the object as BigInts,
// which JSON.stringify writes as the numbers they are.

import { setKey } from "../equal.ts";

type Reviver = (this: unknown, key: string, value: unknown, context: { readonly source: string }) => unknown;
const json = JSON as unknown as { rawJSON(text: string): unknown; parse(text: string, reviver: Reviver): unknown };

/** False on Node.js 20, where only clients run: its JSON has no access to the text of a number. */
export const hasExactJson = "rawJSON" in JSON;

if (hasExactJson)
  Object.defineProperty(BigInt.prototype, "toJSON", {
    configurable: true,
    writable: true,
    value(this: bigint) {
      return json.rawJSON(this.toString());
    },
  });

/** Shorter ones fit into a double. */
const LONG = /\d{16}/;
const WHOLE = /^-?\d+$/;
/** Beyond these Go takes a number for a float, too. */
const [LEAST, MOST] = [-(2n ** 63n), 2n ** 63n - 1n];

/** Whether a text may hold such a number. */
export const hasLong = (text: string): boolean => LONG.test(text);

const fits = (whole: bigint) => whole >= LEAST && whole <= MOST;

/** A value that a parser has made with BigInts alone: those are kept that a double would round. */
export function settled(value: unknown): unknown {
  if (typeof value === "bigint") return fits(value) && !Number.isSafeInteger(Number(value)) ? value : Number(value);
  if (Array.isArray(value)) return value.map(settled);
  if (typeof value !== "object" || value === null) return value;
  for (const [key, member] of Object.entries(value)) setKey(value as Record<string, unknown>, key, settled(member));
  return value;
}

/** As JSON.parse, for text that is valid. */
export function parseExact(text: string): unknown {
  if (!hasLong(text)) return JSON.parse(text);
  return json.parse(text, (_, value, { source }) => {
    if (typeof value !== "number" || Number.isSafeInteger(value) || !WHOLE.test(source)) return value;
    const whole = BigInt(source);
    return fits(whole) ? whole : value;
  });
}
