// Reads the Distinguished Encoding Rules (X.690), as far as certificates need them.

export const Tag = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  null: 0x05,
  oid: 0x06,
  utf8: 0x0c,
  numeric: 0x12,
  printable: 0x13,
  t61: 0x14,
  ia5: 0x16,
  bmp: 0x1e,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
} as const;

/** The context-specific tag [n]. */
export const constructedTag = (n: number): number => 0xa0 | n;
export const primitiveTag = (n: number): number => 0x80 | n;

/** A parsed DER value, as views of the input. */
export interface Element {
  readonly tag: number;
  readonly content: Uint8Array;
  /** The whole encoding, including the tag and length. */
  readonly fullBytes: Uint8Array;
}

const MAX_ELEMENTS = 10_000;

/** Parses consecutive values. Throws if they are truncated or too many. */
export function parseElements(bytes: Uint8Array): Element[] {
  const found: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    const start = at;
    const tag = bytes[at++]!;
    let length = bytes[at++] ?? Number.NaN;
    if (length >= 0x80) {
      const digits = bytes.subarray(at, at + (length & 0x7f));
      at += length & 0x7f;
      length = digits.reduce((sum, digit) => sum * 256 + digit, 0);
      // Reject indefinite and non-minimal lengths. They are valid only in BER, and parsers
      // interpret them inconsistently.
      if (length < 0x80 || digits[0] === 0) throw new Error("malformed DER");
    }
    // The length is NaN if the input is truncated. X.509 has no tags of several bytes.
    if (!(at + length <= bytes.length) || (tag & 0x1f) === 0x1f) throw new Error("malformed DER");
    if (found.length === MAX_ELEMENTS)
      throw new Error(`DER value has more than ${MAX_ELEMENTS} elements`);
    found.push({
      tag,
      content: bytes.subarray(at, at + length),
      fullBytes: bytes.subarray(start, at + length),
    });
    at += length;
  }
  return found;
}

/** Parses the children of a constructed value. Throws if there are fewer than `min`. */
export function parseChildren({ content }: Element, min = 0): Element[] {
  const found = parseElements(content);
  if (found.length < min) throw new Error("malformed DER: parts are missing");
  return found;
}

/** Decodes an object identifier to dotted notation. Throws if its encoding is not canonical DER. */
export function oidOf({ tag, content }: Element): string {
  if (tag !== Tag.oid || !(content.at(-1)! < 0x80)) throw new Error("malformed object identifier");
  const numbers: number[] = [];
  let n = 0;
  for (const byte of content) {
    if ((n === 0 && byte === 0x80) || n >= 2 ** 24) throw new Error("malformed object identifier");
    n = n * 128 + (byte & 0x7f);
    if (byte & 0x80) continue;
    numbers.push(n);
    n = 0;
  }
  const [first = 0, ...rest] = numbers;
  const top = Math.min(2, Math.floor(first / 40));
  return [top, first - top * 40, ...rest].join(".");
}
