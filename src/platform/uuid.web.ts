// Browsers have `crypto.randomUUID` only on HTTPS and localhost, but `crypto.getRandomValues` on
// every page.
import { textEncodings } from "./text-encodings.ts";

/** Returns a random UUID (RFC 9562, section 5.4). */
export function randomUUID(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  // These bits hold the version and the variant.
  bytes[6] = (bytes[6]! & 0x0f) | 0x40;
  bytes[8] = (bytes[8]! & 0x3f) | 0x80;
  return textEncodings.hex.toText(bytes).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
