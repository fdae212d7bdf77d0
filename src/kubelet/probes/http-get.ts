// Sends httpGet requests (upstream's pkg/probe/http) on a new connection with only upstream's
// headers. Proxies are not used: they cannot reach pods.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { urlPort } from "../../platform/url-port.ts";
import { http1Get, type ProbeResponse } from "./http1.ts";

/** The maximum bytes read from a body. */
const MAX_BODY = 10_240;
const MAX_REDIRECTS = 10;
const redirects = new Set([301, 302, 303, 307, 308]);
/** Framing headers, which a pod spec cannot set. */
const reserved = new Set(["content-length", "transfer-encoding", "trailer"]);

export interface HttpResult {
  status: number;
  /** Truncated to MAX_BODY. */
  body: string;
}

/** No response arrived. The message matches Go's. */
export class HttpRequestError extends Error {
  override name = "HttpRequestError";
  /** The connection was refused. */
  readonly refused: boolean;
  /** Whether the server answered an HTTPS request in plain text. */
  readonly isPlaintextResponse: boolean;
  constructor(message: string, cause?: unknown) {
    super(message, { cause });
    this.refused = isConnectionRefused(cause);
    this.isPlaintextResponse = codeOf(cause) === NOT_TLS;
  }
}

/** The response body was incomplete. */
export class HttpBodyReadError extends Error {
  override name = "HttpBodyReadError";
}

const NOT_TLS = "ERR_SSL_WRONG_VERSION_NUMBER";
const codeOf = (error: unknown) => (error as { code?: string } | undefined)?.code;
export const isConnectionRefused = (error: unknown): boolean => codeOf(error) === "ECONNREFUSED";
export const hostPort = (host: string, port: number): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

/** Canonicalizes a header name as Go does, such as X-Api-Key. */
const canonical = (name: string) =>
  name.toLowerCase().replace(/(^|-)[a-z]/g, (start) => start.toUpperCase());

export function requestHeaders(
  action: coreV1.HTTPGetAction,
  purpose: "probe" | "lifecycle",
  version: KubernetesVersion,
): Record<string, string | string[]> {
  const headers = new Map<string, string[]>();
  for (const { name, value } of action.httpHeaders ?? []) {
    if (reserved.has(name.toLowerCase())) continue;
    headers.set(canonical(name), [...(headers.get(canonical(name)) ?? []), value]);
  }
  if (!headers.has("User-Agent")) headers.set("User-Agent", [`kube-${purpose}/${version}`]);
  if (!headers.has("Accept")) headers.set("Accept", ["*/*"]);
  // An empty value removes these headers.
  for (const name of ["Accept", "User-Agent", "Host"])
    if (headers.get(name)?.[0] === "") headers.delete(name);
  return Object.fromEntries(
    [...headers].map(([name, values]) => [name, values.length === 1 ? values[0]! : values]),
  );
}

/** Returns the request target. Nothing is normalized, and only invalid characters are escaped. */
function target(path: string): string {
  const [withoutFragment = ""] = path.split("#");
  const at = withoutFragment.indexOf("?");
  const [before, query] =
    at < 0 ? [withoutFragment, ""] : [withoutFragment.slice(0, at), withoutFragment.slice(at)];
  const escaped =
    before.replace(/[^\w\-.~$&+,/:;=@!'()*[\]%]/gu, encodeURIComponent) +
    query.replace(/[^\x21-\x7e]/gu, encodeURIComponent);
  return escaped.startsWith("/") ? escaped : `/${escaped}`;
}

interface Address {
  tls: boolean;
  host: string;
  port: number;
  path: string;
}

const urlOf = ({ tls, host, port, path }: Address) =>
  `${tls ? "https" : "http"}://${hostPort(host, port)}${path}`;

function reason(error: unknown, { host, port }: Address): string {
  const { name, code, message } = error as Error & { code?: string };
  if (isConnectionRefused(error))
    return `dial tcp ${hostPort(host, port)}: connect: connection refused`;
  if (name === "AbortError" || name === "TimeoutError" || code === "ETIMEDOUT")
    return "context deadline exceeded (Client.Timeout exceeded while awaiting headers)";
  if (code === "EHOSTUNREACH") return `dial tcp ${hostPort(host, port)}: connect: no route to host`;
  if (code === NOT_TLS) return "http: server gave HTTP response to HTTPS client";
  return code === "ECONNRESET" ? "EOF" : message;
}

async function send(
  address: Address,
  headers: Record<string, string | string[]>,
  { signal, h2c }: HttpGet,
): Promise<ProbeResponse> {
  const { tls, host, port, path } = address;
  const request = { tls, host, port, path, headers, signal, authority: hostPort(host, port) };
  try {
    return await (h2c && !tls ? (await import("./h2c.ts")).h2cGet(request) : http1Get(request));
  } catch (error) {
    throw new HttpRequestError(
      `Get ${JSON.stringify(urlOf(address))}: ${reason(error, address)}`,
      error,
    );
  }
}

async function read(response: ProbeResponse, signal: AbortSignal | undefined): Promise<string> {
  const chunks: Buffer[] = [];
  let size = 0;
  try {
    for await (const chunk of response.body) {
      chunks.push(chunk);
      size += chunk.length;
      if (size >= MAX_BODY) break;
    }
  } catch (error) {
    const timeoutMessage =
      "context deadline exceeded (Client.Timeout or context cancellation while reading body)";
    throw new HttpBodyReadError(signal?.aborted ? timeoutMessage : (error as Error).message, {
      cause: error,
    });
  }
  return Buffer.concat(chunks).subarray(0, MAX_BODY).toString("utf8");
}

/** Returns the target of a redirect, or undefined if it is on another host. */
function follow(location: string, from: Address): Address | undefined {
  let next: URL;
  try {
    next = new URL(location, urlOf(from));
  } catch (error) {
    throw new HttpRequestError(
      `Get ${JSON.stringify(urlOf(from))}: failed to parse Location header ${JSON.stringify(location)}`,
      error,
    );
  }
  if (next.hostname.replace(/^\[|\]$/g, "") !== from.host.toLowerCase()) return undefined;
  const tls = next.protocol === "https:";
  return { tls, host: from.host, port: urlPort(next), path: next.pathname + next.search };
}

export interface HttpGet {
  action: coreV1.HTTPGetAction;
  host: string;
  port: number;
  purpose: "probe" | "lifecycle";
  /** HTTP/2 without TLS. */
  h2c?: boolean | undefined;
  /** The kubelet's version, for the User-Agent header. */
  version: KubernetesVersion;
  /** Limits the whole request, including redirects. */
  signal?: AbortSignal;
}

/**
 * Sends the request and follows redirects on the same host. Throws HttpRequestError or
 * HttpBodyReadError.
 */
export async function httpGet(request: HttpGet): Promise<HttpResult> {
  const { action, host, port, purpose, version, signal } = request;
  const headers = requestHeaders(action, purpose, version);
  let address: Address = {
    tls: action.scheme === "HTTPS",
    host,
    port,
    path: target(action.path ?? ""),
  };
  for (let i = 1; ; i++) {
    using response = await send(address, headers, request);
    const { status } = response;
    const location = redirects.has(status) ? response.location : undefined;
    const next = location ? follow(location, address) : undefined;
    if (next === undefined) return { status, body: await read(response, signal) };
    if (i >= MAX_REDIRECTS)
      throw new HttpRequestError(`Get ${JSON.stringify(urlOf(next))}: stopped after 10 redirects`);
    headers.Referer = urlOf(address);
    address = next;
  }
}
