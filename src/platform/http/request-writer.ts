// Writes the head of a request in HTTP/1.1, as Go's net/http does.
import type { Field } from "./request.ts";

export const FIELD_NAME = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;
export const CONTROL_CHARACTER = /[^\t\x20-\x7e\x80-\uffff]/;

const isBlank = (character: string | undefined): boolean => character === " " || character === "\t";

export function trim(text: string): string {
  let start = 0;
  let end = text.length;
  while (isBlank(text[start])) start++;
  while (end > start && isBlank(text[end - 1])) end--;
  return text.slice(start, end);
}

/** Such as X-Api-Key. @param name one that `FIELD_NAME` matches */
export function canonicalName(name: string): string {
  let result = "";
  for (let start = 0, end = 0; start < name.length; start = end) {
    end = name.indexOf("-", start) + 1 || name.length;
    result += name[start]!.toUpperCase() + name.slice(start + 1, end);
  }
  return result;
}

/** Text in UTF-8, with one character for each byte. */
const byteString = (text: string): string =>
  /[\x80-\uffff]/.test(text) ? Buffer.from(text).toString("latin1") : text;

/**
 * The fields as every engine sends them: their values are trimmed byte strings.
 * @throws Error for a name or value that HTTP does not allow
 */
export const encodeFields = (fields: readonly Field[]): Field[] =>
  fields.map(([name, value]) => {
    if (!FIELD_NAME.test(name))
      throw new Error(`net/http: invalid header field name ${JSON.stringify(name)}`);
    if (CONTROL_CHARACTER.test(value))
      throw new Error(`net/http: invalid header field value for "${canonicalName(name)}"`);
    return [name, byteString(trim(value))];
  });

/** An empty User-Agent is left out. @param fields from `encodeFields` */
export function formatHead(method: string, target: string, fields: readonly Field[]): Buffer {
  let head = `${method} ${byteString(target)} HTTP/1.1\r\n`;
  for (const [name, value] of fields)
    if (value !== "" || name !== "user-agent") head += `${canonicalName(name)}: ${value}\r\n`;
  return Buffer.from(`${head}\r\n`, "latin1");
}
