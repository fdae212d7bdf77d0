// The NLRI encoding (RFC 4271 section 4.3, RFC 7911 section 3).
import { type Family, familyAddressBits } from "../model/family.ts";

/** One family's prefixes in a message. They are validated and then read in place. */
export interface Nlri {
  family: Family;
  bytes: Uint8Array;
  /** Whether each prefix starts with an ADD-PATH identifier. */
  hasPathIds: boolean;
}

const bytesFor = (length: number): number => (length + 7) >> 3;

export function isWellFormed({ family, bytes, hasPathIds }: Nlri): boolean {
  const head = hasPathIds ? 4 : 0;
  let at = 0;
  while (at < bytes.length) {
    const length = bytes[at + head];
    if (length === undefined || length > familyAddressBits[family]) return false;
    at += head + 1 + bytesFor(length);
  }
  return at === bytes.length;
}

/** Calls `visit` with each prefix's path identifier (or 0), length and offset. */
export function eachPrefix(
  { bytes, hasPathIds }: Nlri,
  visit: (path: number, length: number, at: number) => void,
): void {
  for (let at = 0; at < bytes.length;) {
    let path = 0;
    if (hasPathIds) {
      path =
        ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>>
        0;
      at += 4;
    }
    const length = bytes[at]!;
    visit(path, length, at + 1);
    at += 1 + bytesFor(length);
  }
}

/** The maximum size of an encoded prefix, including its path identifier. */
export const MAX_PREFIX_BYTES = 21;
