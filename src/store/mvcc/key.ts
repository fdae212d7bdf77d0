// Keys are Latin-1 strings inside the store. They compare like bytes, and JavaScriptCore stores one
// byte per character.
import { Buffer } from "../../platform/buffer.ts";

type Latin1 = {
  latin1Slice(this: Uint8Array, start: number, end: number): string;
  latin1Write(this: Uint8Array, text: string, offset: number, length: number): number;
};
const { latin1Slice, latin1Write } = Buffer.prototype as unknown as Latin1;

/** Converts a key to a Latin-1 string, which preserves bytewise sort order. */
export const keyText = (key: Uint8Array): string => latin1Slice.call(key, 0, key.length);

/** Like keyText(), for a part of a buffer. */
export const keyTextAt = (bytes: Uint8Array, start: number, end: number): string =>
  latin1Slice.call(bytes, start, end);

export function writeKey(text: string, into: Uint8Array, at: number): void {
  // For short keys, a JavaScript loop is faster than the native latin1Write call.
  if (text.length > 48) latin1Write.call(into, text, at, text.length);
  else for (let i = 0; i < text.length; i++) into[at + i] = text.charCodeAt(i);
}

/** The bytes of a key. */
export function keyBytes(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  writeKey(text, bytes, 0);
  return bytes;
}

/** The key range [start, end). An undefined `end` means no upper bound. */
export interface Span {
  readonly start: string;
  readonly end: string | undefined;
}

/**
 * Converts an API range. An absent or empty `end` means one key, and "\0" means all keys from `key`
 * on.
 */
export function spanOf(key: Uint8Array, end: Uint8Array | undefined): Span & { single: boolean } {
  const start = keyText(key);
  if (end === undefined || end.length === 0) return { start, end: `${start}\0`, single: true };
  if (end.length === 1 && end[0] === 0) return { start, end: undefined, single: false };
  return { start, end: keyText(end), single: false };
}

/** The span that contains only this key. */
export const keySpan = (key: string): Span => ({ start: key, end: `${key}\0` });

export const inSpan = (key: string, span: Span) =>
  key >= span.start && (span.end === undefined || key < span.end);

/** Compares bytes as memcmp does: negative, zero or positive. */
export const compareBytes = (a: Uint8Array, b: Uint8Array): number => Buffer.compare(a, b);
