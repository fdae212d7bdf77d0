// JSON as Go's encoding/json writes it. Controllers find a template's current revision by comparing
// these bytes.

import { FOREVER, LARGEST_INT64 } from "../../platform/bigint-json.ts";

const NEEDS_ESCAPES = /[<>&\u2028\u2029]/;
const escapes = [..."<>&\u2028\u2029"].map(
  (c) => [c, `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`] as const,
);

/** JavaScript orders integer keys before all others. */
const isIndex = (key: string) => /^(0|[1-9]\d*)$/.test(key);

function serialize(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(serialize).join()}]`;
  if (value === FOREVER) return String(LARGEST_INT64);
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return JSON.stringify(value ?? null);
  const members = Object.entries(value).filter(([, member]) => member !== undefined);
  if (members.some(([key]) => isIndex(key))) members.sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${members.map(([key, member]) => `${JSON.stringify(key)}:${serialize(member)}`).join()}}`;
}

/** JSON text with the characters escaped that Go escapes and JavaScript does not. */
export const goEscaped = (json: string): string =>
  NEEDS_ESCAPES.test(json) ? escapes.reduce((text, [c, as]) => text.replaceAll(c, as), json) : json;

/**
 * Keeps the order of keys, but sorts objects that JavaScript has reordered because of integer keys.
 */
export const goJson = (value: unknown): string => goEscaped(serialize(value));
