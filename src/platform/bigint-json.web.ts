// The web build must not change the globals of the user's page. Instead, scripts/web-build.ts replaces each use of JSON.stringify in
// kubun's code with `stringifyWithBigInts`.

type Replacer = (this: unknown, key: string, value: unknown) => unknown;
const json = JSON as JSON & { rawJSON?(text: string): unknown };

export function enableBigIntJson(): void {}

/** Serializes a value as JSON with BigInts as plain numbers, even if the page has defined its own BigInt.prototype.toJSON. */
export function stringifyWithBigInts(value: unknown, replacer?: Replacer, space?: string | number): string {
  if (!replacer && !("toJSON" in BigInt.prototype)) {
    try {
      return json.stringify(value, undefined, space);
    } catch {
      // The value probably contains a BigInt, which is rare. The slower call below throws any other error again.
    }
  }
  function replaceBigInt(this: Record<string, unknown>, key: string, afterToJson: unknown): unknown {
    const original = this[key];
    const member = typeof original === "bigint" ? (json.rawJSON?.(String(original)) ?? original) : afterToJson;
    return replacer ? replacer.call(this, key, member) : member;
  }
  return json.stringify(value, replaceBigInt, space);
}
