// RE2 regular expressions, which match in linear time.
import type { RE2JS } from "re2js";
import { LruCache } from "../../../platform/model/lru-cache.ts";
import { compileRE2 } from "../../../platform/re2.ts";
import { CelError } from "../model/values.ts";

/**
 * Caches compiled patterns. The size is limited, because patterns can come from user-supplied
 * objects.
 */
const compiled = new LruCache<RE2JS>(1000);

/** Throws a CelError for an invalid pattern. */
export function compileRegex(pattern: string): RE2JS {
  try {
    return compiled.get(pattern) ?? compiled.set(pattern, compileRE2(pattern));
  } catch (e) {
    throw new CelError((e as Error).message);
  }
}
