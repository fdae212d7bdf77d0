// Size limits for requests and decoded objects, and the functions that measure the size of a JSON
// value. docs/reference/limitations.md#size-limits lists the limits for users.

/** Bytes of a request body (upstream's MaxRequestBodyBytes). */
export const MAX_BODY_BYTES = 3 * 1024 * 1024;

/**
 * Bytes that JSON patch copies (upstream's JSONPatchMaxCopyBytes), YAML aliases or CRD defaults may
 * add to one request.
 */
export const MAX_EXPANSION_BYTES = 3 * 1024 * 1024;

/** Bytes of an object as JSON after decoding, patching and defaulting. */
export const MAX_OBJECT_BYTES = 8 * 1024 * 1024;

/**
 * The maximum number of fields and nested objects. Processing a field costs far more than its size
 * in bytes suggests. An object with many more fields would exceed etcd's size limit anyway.
 */
export const MAX_OBJECT_FIELDS = 200_000;

/**
 * The maximum nesting depth for pretty-printing a response. The added whitespace is proportional to
 * depth times size.
 */
export const MAX_INDENTED_DEPTH = 64;

/** The maximum number of unknown or duplicate fields to report (as in sigs.k8s.io/json). */
export const MAX_STRICT_ERRORS = 100;

/**
 * The length of a JSON value's compact text, without escapes. The count stops soon after it exceeds
 * `limit`.
 */
export function jsonSize(value: unknown, limit: number): number {
  const pending = [value];
  let size = 0;
  while (pending.length > 0 && size <= limit) {
    const next = pending.pop();
    if (typeof next === "string") size += next.length + 2;
    else if (typeof next !== "object" || next === null) size += String(next).length;
    else if (Array.isArray(next)) {
      size += Math.max(2, next.length + 1);
      for (const item of next) pending.push(item);
    } else {
      const before = pending.length;
      for (const key in next) {
        size += key.length + 4;
        pending.push((next as Record<string, unknown>)[key]);
      }
      // The last field has no comma.
      size += pending.length > before ? 1 : 2;
    }
  }
  return size;
}

/**
 * Recursively counts the fields of a JSON value. A list element also counts as a field if it is an
 * object or a list.
 */
export function fieldCount(value: unknown): number {
  const pending = [value];
  let count = 0;
  for (let next = pending.pop(); typeof next === "object" && next !== null; next = pending.pop()) {
    const members: unknown[] = Array.isArray(next) ? next : Object.values(next);
    const before = pending.length;
    for (const member of members)
      if (typeof member === "object" && member !== null) pending.push(member);
    count += Array.isArray(next) ? pending.length - before : members.length;
  }
  return count;
}

/** Whether lists and maps are nested more than `limit` levels deep. */
export function isDeeperThan(value: unknown, limit: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  if (limit === 0) return true;
  for (const member of Array.isArray(value) ? value : Object.values(value))
    if (isDeeperThan(member, limit - 1)) return true;
  return false;
}

/**
 * Truncates a text to about `limit` characters. It drops the middle, because messages end with
 * their reason.
 */
export const truncated = (text: string, limit: number): string =>
  text.length <= limit
    ? text
    : `${text.slice(0, limit / 2)}...(${text.length - limit} characters omitted)...${text.slice(-limit / 2)}`;
