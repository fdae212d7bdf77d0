// JSON with integers that a double would round. It needs neither JSON.rawJSON, which Node.js 20
// lacks, nor a change to any global.

/**
 * Like JSON.stringify, but writes a BigInt as a plain number, even if the program has defined
 * BigInt.prototype.toJSON.
 */
export function stringifyJson(value: unknown, indent?: number): string {
  if (!("toJSON" in BigInt.prototype)) {
    try {
      return JSON.stringify(value, undefined, indent);
    } catch (error) {
      // The value probably has a BigInt, which is rare. The slower call below throws any other
      // TypeError again.
      if (!(error instanceof TypeError)) throw error;
    }
  }
  // Each BigInt is written as a marked string first. The mark is random, so that no string of the
  // value can pass for one.
  const mark = `bigint${Math.random().toString(36).slice(2)}${Math.random().toString(36).slice(2)}:`;
  function markBigInt(this: Record<string, unknown>, key: string, afterToJson: unknown): unknown {
    const original = this[key];
    return typeof original === "bigint" ? `${mark}${original}` : afterToJson;
  }
  const marked: string | undefined = JSON.stringify(value, markBigInt, indent);
  return marked?.replace(new RegExp(`"${mark}(-?\\d+)"`, "g"), "$1");
}
