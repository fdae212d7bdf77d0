// The matches of HTTPRoutes and GRPCRoutes, and their precedence.
import type { GrpcMatch, HttpMatch, NameMatch } from "../model/api.ts";
import { canonicalPath } from "../model/paths.ts";
import type { Match, PathMatch, ValueMatch } from "../model/table.ts";
import { compilePattern } from "./pattern.ts";

export interface RankedMatch {
  readonly match: Match;
  /** The match's precedence. Ranks are compared element by element, and the higher rank wins. */
  readonly rank: readonly number[];
}

export function byRank(a: RankedMatch, b: RankedMatch): number {
  for (let i = 0; i < a.rank.length; i++)
    if (a.rank[i] !== b.rank[i]) return b.rank[i]! - a.rank[i]!;
  return 0;
}

/**
 * Encodes text as UTF-8 with one character per byte (Latin-1), which is how the data path
 * represents paths and header values.
 */
export const toByteString = (text: string): string => Buffer.from(text).toString("latin1");

export const exactPath = (path: string): PathMatch & { type: "exact" } => ({
  type: "exact",
  value: canonicalPath(toByteString(path)),
});

export const pathPrefix = (path: string): PathMatch & { type: "prefix" } => ({
  type: "prefix",
  value: canonicalPath(toByteString(path)).replace(/\/$/, ""),
});

/**
 * Compiles header or query parameter matches. If several entries have the same name, only the first
 * is used.
 */
function valueMatches(
  entries: readonly NameMatch[] | undefined,
  source: "headers" | "query",
): ValueMatch[] | undefined {
  if (!entries?.length) return undefined;
  const found = new Map<string, ValueMatch>();
  for (const { type, name: given, value } of entries) {
    const name = source === "headers" ? given.toLowerCase() : given;
    if (!found.has(name))
      found.set(name, {
        name,
        value:
          type !== "Exact"
            ? compilePattern(value)
            : source === "headers"
              ? toByteString(value)
              : value,
      });
  }
  return [...found.values()];
}

const [PREFIX, REGEX, EXACT] = [0, 1, 2];

export function httpMatch({
  path = { type: "PathPrefix", value: "/" },
  method,
  ...rest
}: HttpMatch): RankedMatch {
  const headers = valueMatches(rest.headers, "headers");
  const query = valueMatches(rest.queryParams, "query");
  const ranked = (path: PathMatch, kind: number, length: number): RankedMatch => ({
    match: { path, method, headers, query },
    rank: [0, kind, length, method ? 1 : 0, headers?.length ?? 0, query?.length ?? 0],
  });
  if (path.type === "Exact") return ranked(exactPath(path.value), EXACT, 0);
  if (path.type !== "PathPrefix")
    return ranked({ type: "regex", value: compilePattern(path.value) }, REGEX, path.value.length);
  const prefix = pathPrefix(path.value);
  return ranked(prefix, PREFIX, prefix.value.length);
}

function grpcPath({ type, service, method }: NonNullable<GrpcMatch["method"]>): PathMatch {
  const part = (text: string | undefined) => (text ? `(?:${text})` : "[^/]+");
  if (type !== "Exact" || !service)
    return { type: "regex", value: compilePattern(`/${part(service)}/${part(method)}`) };
  return method
    ? { type: "exact", value: `/${service}/${method}` }
    : { type: "prefix", value: `/${service}` };
}

/**
 * Ranks above every match of an HTTPRoute, and matches only gRPC requests, so both kinds can share
 * a hostname.
 */
export function grpcMatch({ method, ...rest }: GrpcMatch): RankedMatch {
  const headers = valueMatches(rest.headers, "headers");
  return {
    match: { path: method ? grpcPath(method) : { type: "prefix", value: "" }, headers, grpc: true },
    rank: [
      1,
      method?.service?.length ?? 0,
      method?.method?.length ?? 0,
      0,
      headers?.length ?? 0,
      0,
    ],
  };
}
