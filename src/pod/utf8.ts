import { Buffer, isUtf8 } from "../platform/buffer.ts";
import { ConfigError } from "./config-error.ts";

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Decodes UTF-8. Throws ConfigError for invalid bytes, because env files and CSI calls carry only
 * text.
 */
export function utf8(bytes: Uint8Array, what: string): string {
  try {
    return decoder.decode(bytes);
  } catch (error) {
    throw new ConfigError(`${what} is not valid UTF-8: mount it as a volume instead`, {
      cause: error,
    });
  }
}

/**
 * Bytes from 0x80 up that are not UTF-8 are kept in a string as the lone surrogates U+DC80 to
 * U+DCFF, as in PEP 383.
 */
const ESCAPE = 0xdc00;

/**
 * Losslessly converts arbitrary bytes to a string. `unescapedBytes` restores the bytes, even after
 * concatenation with other text.
 */
export const escapedText = (bytes: Buffer): string =>
  isUtf8(bytes)
    ? decoder.decode(bytes)
    : Array.from(bytes, (byte) => String.fromCharCode(byte < 0x80 ? byte : ESCAPE + byte)).join("");

export const unescapedBytes = (text: string): Uint8Array =>
  Buffer.concat(
    text
      .split(/([\udc80-\udcff])/u)
      .map((part, i) => (i % 2 ? Buffer.of(part.charCodeAt(0) - ESCAPE) : Buffer.from(part))),
  );
