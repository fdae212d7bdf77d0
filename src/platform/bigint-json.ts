// JSON with integers that a double would round.

const json = JSON as JSON & {
  rawJSON(text: string): unknown;
  isRawJSON(value: unknown): value is { rawJSON: string };
};

export const LARGEST_INT64 = 2n ** 63n - 1n;

/**
 * The number that stands for the largest int64, which people write for "forever". The nearest double
 * is out of range, and the next one is what other large integers are rounded to.
 */
export const FOREVER = 2 ** 63 - 2048;
const FOREVER_DIGITS = String(FOREVER);

/** A value that JSON.stringify writes as this integer. */
export const rawInteger = (integer: bigint): unknown => json.rawJSON(String(integer));

/** The digits of a value of {@link rawInteger}. Undefined for any other value. */
export const digitsOfRawInteger = (value: unknown): string | undefined =>
  json.isRawJSON(value) && /^-?\d+$/.test(value.rawJSON) ? value.rawJSON : undefined;

/** Reads `this[key]`, because the value has already passed through any `toJSON`. */
function replaceBigInt(this: Record<string, unknown>, key: string, afterToJson: unknown): unknown {
  const original = this[key];
  if (original === FOREVER) return rawInteger(LARGEST_INT64);
  return typeof original === "bigint" ? rawInteger(original) : afterToJson;
}

/**
 * Like JSON.stringify, but writes FOREVER as the largest int64, and a BigInt as a plain number, even
 * if the program has defined BigInt.prototype.toJSON.
 */
export function stringifyJson(value: unknown, indent?: number): string {
  if (!("toJSON" in BigInt.prototype)) {
    try {
      const text = JSON.stringify(value, undefined, indent);
      if (!text?.includes(FOREVER_DIGITS)) return text;
    } catch (error) {
      // The value probably has a BigInt, which is rare. The slower call below throws any other
      // TypeError again.
      if (!(error instanceof TypeError)) throw error;
    }
  }
  return JSON.stringify(value, replaceBigInt, indent);
}
