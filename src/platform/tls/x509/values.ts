// Decodes the ASN.1 values of a certificate. Each function throws if its value is not valid DER.
import { type Element, parseElements, Tag } from "./der.ts";

/** A call takes only so many arguments. */
const MAX_ARGUMENTS = 8192;

/**
 * One character for each byte, so the result can be compared and used as a key. The Web has no
 * Buffer, and its "latin1" is Windows-1252.
 */
export function latin1(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += MAX_ARGUMENTS)
    text += Reflect.apply(String.fromCharCode, undefined, bytes.subarray(at, at + MAX_ARGUMENTS));
  return text;
}

const hexOfByte = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

export function expectTag(element: Element | undefined, tag: number): Element {
  if (element?.tag !== tag) throw new Error("unexpected ASN.1 type");
  return element;
}

export const childrenOf = (element: Element | undefined, tag: number = Tag.sequence): Element[] =>
  parseElements(expectTag(element, tag).content);

/** Removes and returns the first element if it has the tag. */
export const takeOptional = (elements: Element[], tag: number): Element | undefined =>
  elements[0]?.tag === tag ? elements.shift() : undefined;

export function booleanOf({ content }: Element): boolean {
  const isCanonical = content.length === 1 && (content[0] === 0 || content[0] === 0xff);
  if (!isCanonical) throw new Error("invalid BOOLEAN");
  return content[0] !== 0;
}

export function integerOf(element: Element | undefined, tag: number = Tag.integer): bigint {
  const { content } = expectTag(element, tag);
  const [first, second] = content;
  const isPadded =
    second !== undefined && ((first === 0 && second < 0x80) || (first === 0xff && second >= 0x80));
  if (first === undefined || isPadded) throw new Error("invalid INTEGER");
  let hex = "0x";
  for (const byte of content) hex += hexOfByte[byte];
  return BigInt.asIntN(content.length * 8, BigInt(hex));
}

/** The bytes of a BIT STRING, and the number of unused bits in the last one. */
export function bitsOf(element: Element | undefined): { bytes: Uint8Array; unused: number } {
  const { content } = expectTag(element, Tag.bitString);
  const unused = content[0] ?? 8;
  const last = content.length > 1 ? content.at(-1)! : 0xff;
  if (unused > 7 || (last & ((1 << unused) - 1)) !== 0) throw new Error("invalid BIT STRING");
  return { bytes: content.subarray(1), unused };
}

export function ia5Of(bytes: Uint8Array): string {
  if (bytes.some((byte) => byte > 0x7f)) throw new Error("invalid IA5String");
  return latin1(bytes);
}

function matching(bytes: Uint8Array, pattern: RegExp, type: string): string {
  const text = latin1(bytes);
  if (!pattern.test(text)) throw new Error(`invalid ${type}`);
  return text;
}

/** The value of an attribute of a distinguished name. */
export function stringOf({ tag, content }: Element): string {
  switch (tag) {
    case Tag.utf8:
      return new TextDecoder("utf-8", { fatal: true }).decode(content);
    case Tag.printable:
      // "*" and "&" are not in the standard's alphabet, but CAs have issued them.
      return matching(content, /^[A-Za-z0-9 '()+,\-./:=?*&]*$/, "PrintableString");
    case Tag.numeric:
      return matching(content, /^[0-9 ]*$/, "NumericString");
    case Tag.ia5:
      return ia5Of(content);
    case Tag.t61:
      return latin1(content);
    case Tag.bmp: {
      const text = latin1(content).replace(/../gs, (pair) =>
        String.fromCharCode((pair.charCodeAt(0) << 8) | pair.charCodeAt(1)),
      );
      if (content.length % 2 === 1 || /[\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff]/.test(text))
        throw new Error("invalid BMPString");
      return text;
    }
    default:
      throw new Error(`unsupported string type: ${tag}`);
  }
}

const timeFormats: Readonly<Record<number, RegExp>> = {
  [Tag.utcTime]: /^(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)?(Z|[+-](?!0000)\d{4})$/,
  [Tag.generalizedTime]: /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(Z|[+-](?!0000)\d{4})$/,
};

/** Milliseconds since the epoch. */
export function timeOf(element: Element | undefined): number {
  const parts = element && timeFormats[element.tag]?.exec(latin1(element.content));
  if (!parts) throw new Error("invalid time");
  const [, year = "", month, day, hour, minute, second = "00", zone = ""] = parts;
  const century = year.length === 4 ? "" : year < "50" ? "20" : "19";
  const local = `${century}${year}-${month}-${day}T${hour}:${minute}:${second}`;
  // Date.parse moves February 30 into March.
  const exists = new Date(`${local}Z`).toJSON()?.startsWith(local);
  const time = Date.parse(local + zone.replace(/(\d\d)$/, ":$1"));
  if (!exists || Number.isNaN(time)) throw new Error("invalid time");
  return time;
}
