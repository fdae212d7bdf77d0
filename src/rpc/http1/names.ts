// The case of field names. Fields have lower-case names in memory, but some old HTTP/1.1 programs
// depend on the case, so a proxy writes a name as it was received.
import { fieldValue } from "../model/fields.ts";

/**
 * A flat list of pairs: a lower-case header name, then the name in its original case, such as
 * ["etag", "ETag"].
 */
export type HeaderCasing = readonly string[];

export interface FieldName {
  readonly lowerCase: string;
  readonly asReceived: string;
}

const MAX_CACHED = 1024;
const MAX_CACHED_LENGTH = 64;

/**
 * Most messages use the same few names. Each has one slot, which a name with the same hash takes
 * over.
 */
const receivedNames = new Array<FieldName | undefined>(MAX_CACHED).fill(undefined);
const canonicalNames = new Map<string, string>();

/** A substring would keep the whole head in memory. */
const copyOf = (text: string): string => Buffer.from(text, "latin1").toString("latin1");

/** Returns the name between two offsets of a head. */
export function fieldNameAt(text: string, from: number, to: number): FieldName {
  let hash = 0;
  for (let at = from; at < to; at++) hash = (hash * 31 + text.charCodeAt(at)) & (MAX_CACHED - 1);
  const cached = receivedNames[hash];
  if (cached?.asReceived.length === to - from && text.startsWith(cached.asReceived, from))
    return cached;
  const asReceived = copyOf(text.slice(from, to));
  const name = { lowerCase: asReceived.toLowerCase(), asReceived };
  if (asReceived.length <= MAX_CACHED_LENGTH) receivedNames[hash] = name;
  return name;
}

/** "Content-Type" for "content-type". */
function capitalized(name: string): string {
  const cached = canonicalNames.get(name);
  if (cached !== undefined) return cached;
  const copy = copyOf(name);
  const canonical = copy.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase());
  if (canonicalNames.size >= MAX_CACHED) canonicalNames.clear();
  if (name.length <= MAX_CACHED_LENGTH) canonicalNames.set(copy, canonical);
  return canonical;
}

/**
 * Returns a header name in its original case if known, and otherwise in canonical form, such as
 * "Content-Type".
 */
export const restoreHeaderCase = (name: string, headerCasing: HeaderCasing | undefined): string =>
  (headerCasing && fieldValue(headerCasing, name)) ?? capitalized(name);
