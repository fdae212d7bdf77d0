// Corrupts valid input for fuzz tests.
import { copyBytes } from "../platform/bytes.ts";

/** Overwrites a few bytes, truncates, or duplicates a range. */
export function corruptBytes(bytes: Uint8Array, random: () => number): Uint8Array {
  const at = () => Math.floor(random() * bytes.length);
  const kind = random();
  if (kind < 0.15) return copyBytes(bytes, 0, at());
  if (kind < 0.3) {
    const [a, b] = [at(), at()].sort((x, y) => x - y) as [number, number];
    return Buffer.concat([bytes.subarray(0, b), bytes.subarray(a)]);
  }
  const out = Uint8Array.from(bytes);
  for (let n = 1 + Math.floor(random() * 3); n > 0; n--) out[at()] = Math.floor(random() * 256);
  return out;
}
