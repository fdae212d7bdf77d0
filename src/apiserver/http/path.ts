// Parses REST API paths (k8s.io/apiserver/pkg/endpoints/request).
import type { Target } from "../../client/transport.ts";
import { Buffer } from "../../platform/buffer.ts";

export interface ResourcePath extends Target {
  /** The path after the subresource, with its leading slash. Proxies and aggregated APIs have one. */
  proxyPath?: string;
}

/**
 * The subresources of a Namespace. Any other segment in that position names a namespaced resource.
 */
const namespaceSubresources = new Set(["status", "finalize"]);

const ESCAPED = /%[0-9A-Fa-f]{2}/g;
const NEEDS_DECODING = /[%\x80-\xff]/;

/**
 * Percent-decodes a path, including slashes, like Go's URL.Path.
 * @param raw Latin-1, one character per byte
 * @throws {SyntaxError} for an invalid escape
 */
export function decodePath(raw: string): string {
  if (!NEEDS_DECODING.test(raw)) return raw;
  const invalidEscape = /%(?![0-9A-Fa-f]{2}).{0,2}/.exec(raw);
  if (invalidEscape)
    throw new SyntaxError(`invalid URL escape ${JSON.stringify(invalidEscape[0])}`);
  return Buffer.from(raw.replace(ESCAPED, character), "latin1").toString();
}

const character = (hex: string) => String.fromCharCode(Number.parseInt(hex.slice(1), 16));

const MALFORMED = /;|%(?![0-9A-Fa-f]{2})/;

/**
 * Whether a query parameter restricts a write. Dropping it would make the request change more than
 * the client intended.
 */
const limitsWrite = (pair: string, method: string): boolean =>
  pair.startsWith("dryRun") || (method === "DELETE" && /^\w+Selector/.test(pair));

/**
 * Parses a query string. Like Go, drops parameters with a semicolon or an invalid escape. Non-ASCII
 * bytes are decoded as UTF-8.
 */
export function decodeQuery(raw: string, method: string): URLSearchParams {
  const isKept = (pair: string): boolean => !MALFORMED.test(pair) || limitsWrite(pair, method);
  const text = MALFORMED.test(raw) ? raw.split("&").filter(isKept).join("&") : raw;
  return new URLSearchParams(
    /[\x80-\xff]/.test(text) ? Buffer.from(text, "latin1").toString() : text,
  );
}

/** Paths that accept a trailing slash. */
const WITH_SLASH = /^\/(apis?|version|openid|\.well-known)\/.*/;

/** Normalizes a non-resource path for routing. */
export const documentPath = (path: string): string =>
  path.endsWith("/") && WITH_SLASH.test(path) ? path.slice(0, -1) : path;

/**
 * Parses a path below /api/v1 or /apis/GROUP/VERSION. Returns undefined for a non-resource path.
 * @param raw the undecoded path, whose tail a proxy forwards
 */
export function resourcePath(path: string, raw = path): ResourcePath | undefined {
  const parts = path.split("/");
  // "", "api", "v1", … or "", "apis", group, version, …
  const core = parts[1] === "api";
  let at = core ? 3 : 4;
  const group = core ? "" : parts[2]!;
  const version = parts[at - 1];
  if (!version || (!core && parts[1] !== "apis")) return undefined;
  // The old form /api/v1/watch/… means ?watch=1; the caller detects it with `isLegacyWatchPath`.
  const watch = parts[at] === "watch";
  if (watch) at++;
  if (parts.at(-1) === "") parts.pop();
  if (at >= parts.length) return undefined;
  const target: ResourcePath = { group, version, resource: "" };
  if (parts[at] === "namespaces" && parts.length > at + 1) {
    const name = parts[at + 1]!;
    const next = parts[at + 2];
    if (
      next === undefined ||
      (core && !watch && namespaceSubresources.has(next) && parts.length === at + 3)
    )
      return {
        ...target,
        resource: "namespaces",
        name,
        ...(next === undefined ? {} : { subresource: next }),
      };
    target.namespace = name;
    at += 2;
  }
  target.resource = parts[at]!;
  if (parts[at + 1] !== undefined) target.name = parts[at + 1];
  if (parts[at + 2] !== undefined) target.subresource = parts[at + 2];
  if (parts.length > at + 3) target.proxyPath = rawPathSuffix(path, raw, at + 3);
  return target;
}

/** The undecoded path from the given segment on. */
function rawPathSuffix(path: string, raw: string, from: number): string {
  const parts = raw.split("/");
  const before = parts.slice(0, from).join("/");
  // After an escaped slash, the segments of the raw and decoded paths no longer line up.
  if (before.includes("%2f") || before.includes("%2F"))
    return `/${path.split("/").slice(from).map(encodeURIComponent).join("/")}`;
  return `/${parts.slice(from).join("/")}`;
}

/** Whether the path uses the deprecated /watch/ prefix, as in /api/v1/watch/pods. */
export const isLegacyWatchPath = (path: string): boolean =>
  /^\/(api\/[^/]+|apis\/[^/]+\/[^/]+)\/watch(\/|$)/.test(path);
