// Writes the Distinguished Encoding Rules (X.690), as far as certificates need them.
import { Buffer } from "../../buffer.ts";
import { Tag } from "../../tls/x509/der.ts";

export * from "../../tls/x509/der.ts";

export function der(tag: number, ...content: readonly Uint8Array[]): Buffer {
  const length = content.reduce((sum, part) => sum + part.length, 0);
  const size =
    length < 0x80
      ? []
      : [
          ...Buffer.from(
            length.toString(16).padStart(length > 0xffff ? 6 : length > 0xff ? 4 : 2, "0"),
            "hex",
          ),
        ];
  return Buffer.concat([
    Uint8Array.of(tag, ...(size.length === 0 ? [length] : [0x80 | size.length, ...size])),
    ...content,
  ]);
}

export const sequence = (...parts: readonly Uint8Array[]): Buffer => der(Tag.sequence, ...parts);

/** @param name in dotted notation */
export function oid(name: string): Buffer {
  const [first = 0, second = 0, ...rest] = name.split(".").map(Number);
  const bytes = [first * 40 + second, ...rest].flatMap((n) => {
    const digits = [n & 0x7f];
    for (let left = Math.floor(n / 128); left > 0; left = Math.floor(left / 128))
      digits.unshift(0x80 | (left & 0x7f));
    return digits;
  });
  return der(Tag.oid, Uint8Array.from(bytes));
}

/** A BIT STRING with the given bits set, and no trailing zeros. */
export function namedBits(numbers: readonly number[]): Buffer {
  const last = Math.max(...numbers);
  const bytes = new Uint8Array(1 + (last >> 3) + 1);
  bytes[0] = 7 - (last & 7);
  for (const n of numbers) bytes[1 + (n >> 3)]! |= 0x80 >> (n & 7);
  return der(Tag.bitString, bytes);
}

export const bitString = (bytes: Uint8Array): Buffer => der(Tag.bitString, Uint8Array.of(0), bytes);

/** UTCTime until 2049, and GeneralizedTime after that (RFC 5280). */
export function time(date: Date): Buffer {
  const digits = date.toISOString().replace(/[-:T]|\.\d+/g, "");
  return date.getUTCFullYear() < 2050
    ? der(Tag.utcTime, Buffer.from(digits.slice(2)))
    : der(Tag.generalizedTime, Buffer.from(digits));
}
