// Regular expressions with Go's syntax, which match in linear time.
import type { RE2JS } from "re2js";
import { createRequire, lacksRequire } from "./require.ts";

const engine = () =>
  (lacksRequire
    ? createRequire(import.meta.url)("./re2.ts")
    : require("./re2.ts")) as typeof import("./re2.ts");

/** Throws for an invalid pattern. */
export const compileGoRegex = (pattern: string): RE2JS => engine().compileRE2(pattern);

/** The first match and its groups. A group that took no part in it is empty. */
export function findSubmatch(pattern: RE2JS, text: string): string[] | undefined {
  const matcher = pattern.matcher(text);
  if (!matcher.find()) return undefined;
  return Array.from({ length: pattern.groupCount() + 1 }, (_, i) => matcher.group(i) ?? "");
}
