// How the path of an Ingress matches, and its precedence.
import type * as networking from "../../api/gen/networking/v1.ts";
import type { PathMatch } from "../model/table.ts";
import { exactPath, pathPrefix, toByteString } from "./matches.ts";
import { compilePattern, literalPrefix } from "./pattern.ts";

/**
 * `invalidRegexFallbackPath` compiles a literal prefix as a regex. Truncating the prefix to this
 * length keeps it within the regex size limit.
 */
const MAX_LITERAL_PREFIX_LENGTH = 256;

export interface RankedPath {
  readonly match: PathMatch;
  /** If several paths match a request, the path with the highest rank is used. */
  readonly rank: number;
}

/**
 * Compiles a path that is not a regex. An Exact path ranks highest, followed by the longest prefix.
 * For an ingress-nginx class, the slash at the end of a prefix counts: /foo/ does not match /foo.
 */
export function literalPath(
  { path = "", pathType }: networking.HTTPIngressPath,
  useNginxDefaults: boolean,
): RankedPath {
  const exact = exactPath(path);
  if (pathType === "Exact") return { match: exact, rank: Number.MAX_SAFE_INTEGER };
  const match =
    useNginxDefaults && withoutSlash(path) !== undefined
      ? ({ type: "start", value: exact.value } as const)
      : pathPrefix(path);
  return { match, rank: match.value.length };
}

/** "/foo" for "/foo/", which nginx redirects there. Undefined for other paths. */
export const withoutSlash = (path: string): string | undefined => /^(\/.+)\/$/.exec(path)?.[1];

/**
 * ingress-nginx anchors the expression at the start and ignores case, regardless of the pathType,
 * and tries the longest expression first.
 * @throws {UnsupportedValue}
 */
export const regexPath = (path: string): RankedPath => ({
  match: { type: "canonicalRegex", value: compilePattern(toByteString(path), "location") },
  rank: path === "/" ? 0 : path.length,
});

/**
 * Matches the literal prefix of an invalid expression, so that no wider rule serves those requests
 * without its restrictions.
 */
export function invalidRegexFallbackPath(path: string): RankedPath {
  const prefix = literalPrefix(path).slice(0, MAX_LITERAL_PREFIX_LENGTH);
  return { match: regexPath(prefix).match, rank: prefix.length };
}
