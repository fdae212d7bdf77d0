// File names in images are bytes, and need not be UTF-8. Here they are strings with
// one character for each byte, so that they can be split, compared and looked up
// as text, and still reach the file system as they were.

/** Converts bytes or a host path to a string with one character per byte. */
export const toByteString = (text: string | Uint8Array): string =>
  (typeof text === "string"
    ? Buffer.from(text)
    : Buffer.from(text.buffer, text.byteOffset, text.length)
  ).toString("latin1");

/** The inverse of `toByteString`, for file system calls. */
export const bytesOf = (name: string): Buffer => Buffer.from(name, "latin1");

/** Quotes a name for an error message. */
export const quoted = (name: string): string => JSON.stringify(bytesOf(name).toString());

const MAX_LINKS = 40;

/**
 * Resolves symbolic links and ".." as in a chroot, never leaving the root. Missing components are
 * kept as written. `linkAt` returns a link's target, or undefined for other files. Paths begin with
 * a slash, and the root is "".
 */
export function resolveSymlinks(
  path: string,
  linkAt: (path: string) => string | undefined,
): string {
  let resolved = "";
  let remaining = path.split("/");
  let links = 0;
  while (remaining.length > 0) {
    const [part, ...rest] = remaining as [string, ...string[]];
    remaining = rest;
    if (part === "" || part === ".") continue;
    if (part === "..") {
      resolved = resolved.slice(0, Math.max(0, resolved.lastIndexOf("/")));
      continue;
    }
    const next = `${resolved}/${part}`;
    const target = linkAt(next);
    if (target === undefined) {
      resolved = next;
      continue;
    }
    if (++links > MAX_LINKS) throw new Error(`too many symbolic links in ${quoted(path)}`);
    if (target.startsWith("/")) resolved = "";
    remaining = [...target.split("/"), ...remaining];
  }
  return resolved;
}
