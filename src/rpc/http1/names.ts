// The case of field names. Fields have lower-case names in memory, but some old HTTP/1.1 programs depend on the case, so a
// proxy writes a name as it was received.
import { fieldValue } from "../model/fields.ts";
import { NAME } from "./syntax.ts";

/** A flat list of pairs: a lower-case header name, then the name in its original case, such as ["etag", "ETag"]. */
export type HeaderCasing = readonly string[];

const MAX_CACHED = 1000;
const MAX_CACHED_LENGTH = 64;

/** Most messages use the same few names. A lookup is cheaper than validating and converting them. */
function memoized<T>(convert: (name: string) => T): (name: string) => T {
  const cache = new Map<string, T>();
  return (name) => {
    const cached = cache.get(name);
    if (cached !== undefined) return cached;
    if (name.length > MAX_CACHED_LENGTH) return convert(name);
    if (cache.size >= MAX_CACHED) cache.clear();
    // Copy the name: it is a substring of the message head, which the cache would otherwise keep in memory.
    const copy = Buffer.from(name, "latin1").toString("latin1");
    const converted = convert(copy);
    cache.set(copy, converted);
    return converted;
  };
}

/** Returns "" for an invalid name. */
export const lowerCaseName: (name: string) => string = memoized((name) => (NAME.test(name) ? name.toLowerCase() : ""));

/** "Content-Type" for "content-type". */
const capitalized = memoized((name) => name.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase()));

/** Returns a header name in its original case if known, and otherwise in canonical form, such as "Content-Type". */
export const restoreHeaderCase = (name: string, headerCasing: HeaderCasing | undefined): string =>
  (headerCasing && fieldValue(headerCasing, name)) ?? capitalized(name);
