// JSON merge patch (RFC 7386), as Kubernetes applies it.
import { isObject, setKey } from "../equal.ts";

/**
 * The object after the patch. Neither argument is changed; the result shares what did not change.
 */
export function applyMergePatch(original: unknown, patch: unknown): unknown {
  // Unlike the RFC, upstream also drops null fields inside a list, unless the list replaces an
  // object.
  if (Array.isArray(patch) && !isObject(original))
    return patch.map((item) => applyMergePatch(undefined, item));
  if (!isObject(patch)) return patch;
  const result: Record<string, unknown> = isObject(original) ? { ...original } : {};
  for (const key in patch) {
    const v = patch[key];
    if (v === null) delete result[key];
    else
      setKey(result, key, applyMergePatch(Object.hasOwn(result, key) ? result[key] : undefined, v));
  }
  return result;
}
