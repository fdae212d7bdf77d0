// Decodes user-written text files: UTF-8 or UTF-16, with or without a byte order mark, and with LF,
// CRLF or CR line endings.
import { readFileSync } from "node:fs";

type Encoding = "utf-8" | "utf-16le" | "utf-16be" | "utf-32";

/**
 * Detects the encoding from the first four bytes: a byte order mark, or the zeros of an ASCII
 * character (YAML 1.2, section 5.2).
 */
const encodings: readonly [firstBytes: RegExp, Encoding][] = [
  [/^(0000|fffe0000|..000000)/, "utf-32"],
  [/^(fffe|..00)/, "utf-16le"],
  [/^(feff|00..)/, "utf-16be"],
];

const normalizeLineEndings = (text: string): string => text.replace(/\r\n?/g, "\n");

/** An error with a `code`, like the errors of reading a file. */
const encodingError = (problem: string): Error =>
  Object.assign(new Error(`${problem}; save the file as UTF-8`), { code: "EILSEQ" });

/**
 * The text of UTF-8 or UTF-16 bytes, without a byte order mark and with "\n" as the line ending.
 * @throws Error that names the first line with invalid bytes. Invalid bytes are tolerated in a `#`
 *   comment.
 */
export function decodeText(bytes: Uint8Array): string {
  const start = Buffer.from(bytes.subarray(0, 4)).toString("hex");
  const encoding = encodings.find(([firstBytes]) => firstBytes.test(start))?.[1] ?? "utf-8";
  if (encoding === "utf-32") throw encodingError("the file is binary or UTF-32");
  try {
    return normalizeLineEndings(new TextDecoder(encoding, { fatal: true }).decode(bytes));
  } catch {
    const text = normalizeLineEndings(new TextDecoder(encoding).decode(bytes));
    const invalid = text
      .split("\n")
      .findIndex((line) => line.includes("\ufffd") && !/^([^"'\ufffd]*\s)?#/.test(line));
    if (invalid >= 0)
      throw encodingError(`line ${invalid + 1} is not valid ${encoding.toUpperCase()}`);
    return text;
  }
}

/** Reads a file, or a file descriptor, with `decodeText`. */
export const readTextFile = (file: string | number): string => decodeText(readFileSync(file));
