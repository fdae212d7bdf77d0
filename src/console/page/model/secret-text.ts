// The values of a Secret as text, under `stringData`, and in base64, under `data`.
import { isObject } from "../../../api/equal.ts";
import type { KubeObject } from "../../../api/object.ts";

type Secret = KubeObject & { data?: unknown; stringData?: unknown };

export const decodeBase64 = (base64: string | null): Uint8Array =>
  Uint8Array.from(atob(base64 ?? ""), (letter) => letter.charCodeAt(0));

export const encodeBase64 = (bytes: Uint8Array): string =>
  btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));

/** Decodes UTF-8. Returns undefined if the bytes are not valid UTF-8. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

const isSecret = ({ apiVersion, kind }: KubeObject): boolean =>
  apiVersion === "v1" && kind === "Secret";

/** Moves the values that `convert` accepts from one field of a Secret to the other. */
function moved(
  object: Secret,
  from: "data" | "stringData",
  to: "data" | "stringData",
  convert: (value: string) => string | undefined,
): KubeObject {
  const source = object[from];
  const target = object[to] ?? {};
  if (!isSecret(object) || !isObject(source) || !isObject(target)) return object;
  const rest: [string, unknown][] = [];
  const all = Object.entries(target);
  for (const [key, value] of Object.entries(source)) {
    const converted = typeof value === "string" ? convert(value) : undefined;
    if (converted === undefined) rest.push([key, value]);
    else all.push([key, converted]);
  }
  const mapOf = (entries: [string, unknown][]) =>
    entries.length > 0 ? Object.fromEntries(entries) : undefined;
  return { ...object, [from]: mapOf(rest), [to]: mapOf(all) };
}

/** Binary values stay under `data`. Other kinds are returned as they are. */
export const withStringData = (object: KubeObject): KubeObject =>
  moved(object, "data", "stringData", (base64) => textOf(decodeBase64(base64)));

/** The form in which the server stores a Secret. */
export const withoutStringData = (object: KubeObject): KubeObject =>
  moved(object, "stringData", "data", (text) => encodeBase64(new TextEncoder().encode(text)));

/** Short, and without padding, as a word is that happens to be valid base64. */
const WORD = /^([a-z\d+/]{4}){1,10}$/i;
const PRINTABLE = /^[\P{Cc}\s]+$/u;

const isUnencoded = (value: unknown): boolean =>
  typeof value === "string" &&
  WORD.test(value) &&
  !PRINTABLE.test(textOf(decodeBase64(value)) ?? "");

/** The keys under `data` whose new values were probably meant as text, such as "root". */
export function unencodedKeys(text: Secret, before: Secret | undefined): string[] {
  const stored = (before?.data ?? {}) as Record<string, string>;
  return Object.entries(isSecret(text) && isObject(text.data) ? text.data : {})
    .filter(([key, value]) => value !== stored[key] && isUnencoded(value))
    .map(([key]) => key);
}
