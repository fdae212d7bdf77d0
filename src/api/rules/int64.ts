const LIMIT = 2n ** 63n;

/** Parses an integer as Go's ParseInt does; undefined if it is invalid or overflows int64. */
export function parseInt64(text: string | undefined): bigint | undefined {
  if (text === undefined || !/^[+-]?\d+$/.test(text)) return undefined;
  const value = BigInt(text);
  return value >= -LIMIT && value < LIMIT ? value : undefined;
}
