// The syntax that the heads of requests and responses share (RFC 9110, section 5).

export const NAME = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;
/** Matches a character that is not allowed in a field value. */
export const INVALID_VALUE = /[^\t\x20-\x7e\x80-\xff]/;
export const HOST = /^[\w.~!$&'()*+,;=%:[\]-]*$/;
export const TARGET = /^[\x21-\x7e\x80-\xff]+$/;

export const tokens = (value: string): string[] =>
  value
    .toLowerCase()
    .split(",")
    .map((t) => t.trim());

export function lineEnd(text: string, from: number): number {
  const end = text.indexOf("\r\n", from);
  return end < 0 ? text.length : end;
}
