// Sends httpGet requests (upstream's pkg/probe/http) on a new connection with only upstream's
// headers. Proxies are not used: they cannot reach pods.

import type { TLSSocket } from "node:tls";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { joinHostPort } from "../../api/rules/ip.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { errorCode } from "../../platform/errors.ts";
import { HttpClient, type HttpClientOptions } from "../../platform/http/client.ts";
import { type Field, fieldOf } from "../../platform/http/request.ts";
import { causeOfRequestError } from "../../platform/http/request-error.ts";
import { Connection } from "../../platform/http/socket-engine.ts";
import { hostOf, urlPort } from "../../platform/url-port.ts";

/** The maximum bytes read from a body. */
const MAX_BODY = 10_240;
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
    this.isPlaintextResponse = errorCode(cause) === NOT_TLS;
  }
}

/** The response body was incomplete. */
export class HttpBodyReadError extends Error {
  override name = "HttpBodyReadError";
}

const NOT_TLS = "ERR_SSL_WRONG_VERSION_NUMBER";
export const isConnectionRefused = (error: unknown): boolean => errorCode(error) === "ECONNREFUSED";

function requestHeaders({ action, purpose, version }: HttpGet, authority: string): Field[] {
  const given = (action.httpHeaders ?? [])
    .map(({ name, value = "" }): Field => [name.toLowerCase(), value])
    .filter(([name]) => !reserved.has(name));
  // An empty Accept or User-Agent removes that header.
  const accept = fieldOf(given, "accept");
  const fields = given.filter(
    ([name]) => name !== "host" && name !== "user-agent" && (name !== "accept" || accept !== ""),
  );
  fields.unshift(
    ["host", fieldOf(given, "host") || authority],
    ["user-agent", fieldOf(given, "user-agent") ?? `kube-${purpose}/${version}`],
  );
  return accept === undefined ? [...fields, ["accept", "*/*"]] : fields;
}

/** The parts of a URL reference (RFC 3986, appendix B). */
const REFERENCE = /^(?:([a-z][a-z\d+.-]*):)?(?:\/\/([^/?#]*))?([^?#]*)(\?[^#]*)?(#.*)?$/is;
const AUTHORITY = /^(?:([\w\-.:~!$&'()*+,;=%@]*)@)?(?:\[[^\]]*\]|[^\s\\^`{|}:]*)(?::\d*)?$/;
const BAD_ESCAPE = /%(?![\da-f]{2})/i;
/** The characters that Go escapes in a path, and those that make it escape the path again. */
const ESCAPED = /[^\w\-.~$&+,/:;=@]/gu;
const INVALID = /[^\w\-.~$&+,/:;=@!'()*[\]%]/u;

const percentEncoded = (bytes: Buffer): string =>
  bytes.toString("hex").toUpperCase().replace(/../g, "%$&");
const escapePath = (path: string): string =>
  path.replace(ESCAPED, (character) => percentEncoded(Buffer.from(character)));

/** Decodes each escape of a character that needs none, and escapes the others. */
const escapeAnew = (path: string): string =>
  path.replace(/%([\da-f]{2})|[^%]+/gi, (text, hex?: string) => {
    if (!hex) return escapePath(text);
    return hex < "8" ? escapePath(decodeURIComponent(text)) : text.toUpperCase();
  });

/**
 * Parses `path` as Go's url.Parse does, without its scheme and host, which upstream replaces. A text
 * that is no URL is all path. Nothing is normalized.
 */
function parsePath(text: string): { target: string; login?: string | undefined; isOpaque?: true } {
  const [, scheme, authority, path = "", query = "", fragment = ""] = REFERENCE.exec(text)!;
  if (scheme && authority === undefined && /^[^/]/.test(path))
    return { target: path + query, isOpaque: true };
  const withSlash = (target: string): string => (target.startsWith("/") ? target : `/${target}`);
  // Without a scheme, three slashes begin a path.
  const whole = !scheme && authority === "" && path ? `//${path}` : path;
  const isUrl =
    !/\p{Cc}/u.test(text.replace(/#.*/s, "")) &&
    !BAD_ESCAPE.test((authority ?? "") + path + fragment) &&
    AUTHORITY.test(authority ?? "") &&
    (scheme || !/^[^/]*:/.test(path));
  if (!isUrl) return { target: withSlash(escapePath(text)) };
  const escaped = INVALID.test(whole) ? escapeAnew(whole) : whole;
  return {
    target: withSlash(escaped + query.replace(/[^\x21-\x7e]/gu, encodeURIComponent)),
    login: AUTHORITY.exec(authority ?? "")![1],
  };
}

function reason(error: unknown, url: URL): string {
  const { name, code } = error as Error & { code?: string };
  const address = joinHostPort(hostOf(url), urlPort(url));
  if (isConnectionRefused(error)) return `dial tcp ${address}: connect: connection refused`;
  if (name === "AbortError" || name === "TimeoutError" || code === "ETIMEDOUT")
    return "context deadline exceeded (Client.Timeout exceeded while awaiting headers)";
  if (code === NOT_TLS) return "http: server gave HTTP response to HTTPS client";
  return code === "ECONNRESET" ? "EOF" : causeOfRequestError(error as Error);
}

async function read({ body }: Response, signal: AbortSignal | undefined): Promise<string> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  try {
    for await (const chunk of body ?? []) {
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

/** Each request has its own connection, with the protocol that the action or the server chooses. */
const clientOptions = (h2c: boolean | undefined): HttpClientOptions => ({
  encodings: [],
  follows: (to, first) => to.hostname === first.hostname,
  async send(hop, connect) {
    const socket = await connect(["h2", "http/1.1"]);
    const isHttp2 =
      hop.url.protocol === "http:" ? h2c : (socket as TLSSocket).alpnProtocol === "h2";
    if (!isHttp2) return await new Connection(socket).send(hop);
    return await (await import("./http2.ts")).sendInHttp2(hop, socket);
  },
});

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
  const { action, host, port, h2c, signal } = request;
  const { target, login, isOpaque } = parsePath(action.path ?? "");
  const authority = joinHostPort(host, port);
  const scheme = action.scheme === "HTTPS" ? "https" : "http";
  if (isOpaque)
    throw new HttpRequestError(`Get "${scheme}:${target}": http: no Host in request URL`);
  const origin = `${scheme}://${login === undefined ? "" : `${login}@`}${authority}`;
  // The URL of the latest request, and how an error names it.
  let url: URL | undefined;
  let shown = `${scheme}://${authority}${target}`;
  using http = new HttpClient(clientOptions(h2c));
  const response = await http
    .fetch(origin + target, {
      target,
      headers: requestHeaders(request, authority),
      tls: { rejectUnauthorized: false },
      signal,
      forUrl(next) {
        if (url) shown = next.href;
        url = next;
        return {};
      },
    })
    .catch((error: Error) => {
      const cause = signal?.aborted ? new DOMException("", "TimeoutError") : error;
      const why = url ? reason(cause, url) : `invalid host ${JSON.stringify(host)}`;
      throw new HttpRequestError(`Get ${JSON.stringify(shown)}: ${why}`, error);
    });
  return { status: response.status, body: await read(response, signal) };
}
