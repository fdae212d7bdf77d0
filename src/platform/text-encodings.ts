// The text encodings of Node's Buffer, on Web APIs. They treat malformed input as Node does.

export interface TextEncoding {
  toBytes(text: string): Uint8Array<ArrayBuffer>;
  toText(bytes: Uint8Array): string;
}

/**
 * The number of arguments in one call of String.fromCharCode. Far more would overflow the stack.
 */
const MAX_ARGUMENTS = 8192;

function fromCharCodes(codes: Uint8Array | Uint16Array): string {
  let text = "";
  for (let at = 0; at < codes.length; at += MAX_ARGUMENTS)
    text += Reflect.apply(String.fromCharCode, undefined, codes.subarray(at, at + MAX_ARGUMENTS));
  return text;
}

function fillWithCharCodes<Codes extends Uint8Array | Uint16Array>(
  codes: Codes,
  text: string,
): Codes {
  for (let i = 0; i < text.length; i++) codes[i] = text.charCodeAt(i);
  return codes;
}

const utf8Encoder = new TextEncoder();
const utf8Decoder = new TextDecoder("utf-8", { ignoreBOM: true });

const utf8: TextEncoding = {
  toBytes: (text) => utf8Encoder.encode(text),
  toText: (bytes) => utf8Decoder.decode(bytes),
};

/**
 * One character for each byte. TextDecoder cannot do this, because its "latin1" is Windows-1252.
 */
const latin1: TextEncoding = {
  toBytes: (text) => fillWithCharCodes(new Uint8Array(text.length), text),
  toText: fromCharCodes,
};

const utf16le: TextEncoding = {
  toBytes: (text) => new Uint8Array(fillWithCharCodes(new Uint16Array(text.length), text).buffer),
  toText: (bytes) =>
    fromCharCodes(new Uint16Array(new Uint8Array(bytes).buffer, 0, bytes.length >> 1)),
};

const hex: TextEncoding = {
  toBytes: (text) =>
    Uint8Array.from(text.match(/[0-9a-f]{2}/giy) ?? [], (digits) => Number.parseInt(digits, 16)),
  toText: (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(""),
};

/** Accepts both alphabets, skips other characters, and stops at the padding. */
function decodeBase64(text: string): Uint8Array<ArrayBuffer> {
  const digits = text
    .replace(/=.*|[^\w+/-]/gs, "")
    .replaceAll("-", "+")
    .replaceAll("_", "/");
  // A single digit after the last group of four holds less than a byte, and atob would reject it.
  return latin1.toBytes(atob(digits.length % 4 === 1 ? digits.slice(0, -1) : digits));
}

const base64: TextEncoding = {
  toBytes: decodeBase64,
  toText: (bytes) => btoa(fromCharCodes(bytes)),
};

const base64url: TextEncoding = {
  toBytes: decodeBase64,
  toText: (bytes) =>
    base64.toText(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", ""),
};

export const textEncodings = {
  utf8,
  "utf-8": utf8,
  latin1,
  binary: latin1,
  utf16le,
  hex,
  base64,
  base64url,
};

export type EncodingName = keyof typeof textEncodings;
