import { copyBytes } from "../../platform/bytes.ts";

/** Splits bytes at the given offsets, modulo their length. */
export function splitAtOffsets(bytes: Uint8Array, cutPoints: readonly number[]): Uint8Array[] {
  const at = [...new Set(cutPoints.map((n) => n % (bytes.length + 1)))].sort((a, b) => a - b);
  return [...at, bytes.length].map((end, i) => copyBytes(bytes, at[i - 1] ?? 0, end));
}
