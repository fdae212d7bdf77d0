// The form in which paths are compared. Many backends decode a path and merge its slashes, so rules
// do too, as in nginx: otherwise "/%61dmin" and "//admin" would bypass the rule for "/admin".
// Backends still receive the undecoded path.

/** Excludes escaped control characters, which "." in a regular expression may not match. */
const ESCAPE = /%[2-9a-f][\da-f]/gi;
/** One path segment, including everything that decodes to its leading slash. */
const SEGMENT = /^(?:\/|%2f)(?:\.?(?:\/|%2f))*(?:(?!%2f)[^/])*/i;

const EMPTY_SEGMENTS = /\/(?:\.?\/)+/g;

const decode = (hex: string): string => String.fromCharCode(Number.parseInt(hex.slice(1), 16));

/** @param path Latin-1, like the result */
export function canonicalPath(path: string): string {
  if (!path.includes("%") && !path.includes("//")) return path;
  return path.replace(ESCAPE, decode).replace(EMPTY_SEGMENTS, "/");
}

/** Decodes every escape, unlike `canonicalPath`, so that the result can be escaped again. */
export const decodedPath = (path: string): string =>
  path.replace(/%[\da-f]{2}/gi, decode).replace(EMPTY_SEGMENTS, "/");

/** Percent-encodes the Latin-1 characters that a global expression matches. */
export const percentEncode = (text: string, characters: RegExp): string =>
  text.replace(
    characters,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`,
  );

/**
 * Strips a canonical prefix from a matching path without decoding the rest: "/%61pi/a%20b" with the
 * prefix "/api" gives "/a%20b".
 */
export function stripPathPrefix(path: string, prefix: string): string {
  let rest = path;
  for (let segments = prefix.split("/").length - 1; segments > 0; segments--)
    rest = rest.replace(SEGMENT, "");
  return rest.replace(/^%2f/i, "/");
}
