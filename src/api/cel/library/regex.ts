// Regular expressions with RE2's syntax, which take no longer than their text is long.
import { RE2JS } from "re2js";
import { LruCache } from "../../../platform/lru-cache.ts";
import { CelError } from "../model/values.ts";

/** Bounded, because patterns can come from objects. */
const compiled = new LruCache<RE2JS>(1000);

/** Throws a CelError for what RE2 doesn't take. */
export function regex(pattern: string): RE2JS {
  try {
    return compiled.get(pattern) ?? compiled.set(pattern, RE2JS.compile(pattern));
  } catch (e) {
    throw new CelError((e as Error).message);
  }
}
