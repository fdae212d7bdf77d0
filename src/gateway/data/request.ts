// Normalizes a request before it is routed. Pure.
import { contains, type Network, parseAddress, unmapIPv4 } from "../../api/rules/ip.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { ProxyRequest } from "../../rpc/proxy/request.ts";
import { canonicalPath } from "../model/paths.ts";
import type { RequestAttributes } from "./router.ts";

/** RFC 1035, section 2.3.4. Each label costs a lookup of wildcard hosts. */
const MAX_HOST_LENGTH = 253;
const MAYBE_DOTS = /\.\.|\/\.|%2e/i;
/**
 * Ambiguous dot segments. Servers differ on whether they mean the parent directory, so they cannot
 * be routed safely.
 */
const AMBIGUOUS_DOTS = /(?:\/|\\|%2f|%5c)\.\.(?:\\|%2f|%5c|;)|(?:\\|%2f|%5c)\.\.(?:\/|$)/i;
const INVALID_IN_PATH = /#|%(?![\da-f]{2})|%00/i;
const GRPC = /^application\/grpc(?:$|[+;])/;
/**
 * Headers that untrusted clients must not set. Some servers treat "_" as "-", and CGI exposes the
 * Proxy header as HTTP_PROXY.
 */
const SPOOFABLE_HEADER = /^(?:x[-_]forwarded[-_]|x[-_]real[-_]ip$|forwarded$|proxy$)/;

/** Checks the first letter first, so that most header names skip the regular expression. */
const isSpoofable = (name: string): boolean =>
  (name[0] === "x" || name[0] === "f" || name[0] === "p") && SPOOFABLE_HEADER.test(name);

/**
 * Removes dot segments (RFC 3986, section 5.2.4), so that the path that is routed is the one that
 * is served.
 */
export function normalizePath(path: string): string | undefined {
  if (!MAYBE_DOTS.test(path)) return path;
  const decoded = path.replace(/%2e/gi, ".");
  if (AMBIGUOUS_DOTS.test(decoded)) return undefined;
  const kept: string[] = [];
  const segments = decoded.split("/").slice(1);
  for (const segment of segments) {
    if (segment === "..") kept.pop();
    else if (segment !== ".") kept.push(segment);
  }
  const last = segments.at(-1);
  if (last === "." || last === "..") kept.push("");
  return `/${kept.join("/")}`;
}

/** Returns "example.com" for "Example.com.:8080". */
export function hostOf(authority: string): string {
  const colon = authority.lastIndexOf(":");
  const host = (
    colon > authority.lastIndexOf("]") ? authority.slice(0, colon) : authority
  ).toLowerCase();
  return host.endsWith(".") ? host.slice(0, -1) : host;
}

/** Returns undefined if the host or the path is not acceptable. */
export function attributesOf({
  method,
  path: target,
  authority,
  headers,
}: ProxyRequest): RequestAttributes | undefined {
  const queryStart = target.indexOf("?");
  const rawPath = queryStart < 0 ? target : target.slice(0, queryStart);
  const path = INVALID_IN_PATH.test(rawPath) ? undefined : normalizePath(rawPath);
  const host = hostOf(authority);
  if (path === undefined || host.length > MAX_HOST_LENGTH) return undefined;
  const grpc = method === "POST" && GRPC.test(fieldValue(headers, "content-type") ?? "");
  return {
    method,
    host,
    path,
    canonicalPath: canonicalPath(path),
    query: queryStart < 0 ? "" : target.slice(queryStart),
    headers,
    grpc,
    steps: 0,
  };
}

/** How a request reached the gateway. */
export interface ClientConnection {
  readonly ip: string;
  /** The client is a proxy whose X-Forwarded-* headers are trusted. */
  readonly trusted: boolean;
  readonly scheme: "http" | "https";
  /** The port that the client connected to. */
  readonly port: number;
}

export function isInNetworks(ip: string, networks: readonly Network[]): boolean {
  const address = networks.length > 0 ? parseAddress(ip) : undefined;
  return address !== undefined && networks.some((network) => contains(network, unmapIPv4(address)));
}

/**
 * The scheme and the IP address of the client, which may be behind trusted proxies.
 * @param headers from `withForwarded`
 */
export function realClientOf(
  headers: readonly string[],
  connection: ClientConnection,
  trustedProxies: readonly Network[],
): Pick<ClientConnection, "ip" | "scheme"> {
  if (!connection.trusted) return connection;
  const chain = fieldValue(headers, "x-forwarded-for")!
    .split(",")
    .map((ip) => ip.trim());
  return {
    ip: chain.findLast((ip) => !isInNetworks(ip, trustedProxies)) ?? chain[0]!,
    scheme: fieldValue(headers, "x-forwarded-proto") === "https" ? "https" : "http",
  };
}

/** Adds X-Forwarded-* headers, and removes those that an untrusted client sent. */
export function withForwarded(
  { headers, authority }: ProxyRequest,
  { ip, trusted, scheme, port }: ClientConnection,
): string[] {
  const kept: string[] = [];
  let chain = "";
  for (let i = 0; i < headers.length; i += 2) {
    const name = headers[i]!;
    if (trusted && name === "x-forwarded-for") chain += `${headers[i + 1]}, `;
    else if (trusted || !isSpoofable(name)) kept.push(name, headers[i + 1]!);
  }
  kept.push("x-forwarded-for", chain + ip);
  addUnlessKept(kept, trusted, "x-forwarded-proto", scheme);
  addUnlessKept(kept, trusted, "x-forwarded-host", authority);
  addUnlessKept(kept, trusted, "x-forwarded-port", String(port));
  addUnlessKept(kept, trusted, "x-real-ip", ip);
  return kept;
}

function addUnlessKept(kept: string[], trusted: boolean, name: string, value: string): void {
  if (!trusted || fieldValue(kept, name) === undefined) kept.push(name, value);
}
