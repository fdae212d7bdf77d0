import { Buffer } from "../../platform/buffer.ts";

/** 32-bit FNV-1a, upstream's hash for templates and containers. */
export function fnv32a(text: string): number {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(text)) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> 0;
}
