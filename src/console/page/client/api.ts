// The client for the REST API of the server that served the page.

import { jsonSerializer } from "../../../api/codec/serializer.ts";
import { CALLER_AUTHORIZATION } from "../../../client/pod-access.ts";
import { BEARER_PROTOCOL, STREAM_PROTOCOL } from "../../protocol.ts";
import { apiPrefix, backend } from "../model/backend.ts";
import { parseWarnings } from "../model/text.ts";
import { SharedState } from "./shared.ts";

interface Cause {
  field?: string;
  message?: string;
}

/** An error response from the API. The code is 0 if the server was unreachable. */
export class ApiError extends Error {
  override name = "ApiError";
  readonly code: number;
  readonly reason: string | undefined;
  /** The invalid fields of an object. */
  readonly causes: readonly Cause[];
  constructor(code: number, message: string, reason?: string, causes: readonly Cause[] = []) {
    super(message);
    this.code = code;
    this.reason = reason;
    this.causes = causes;
  }
}

export interface RequestOptions {
  method?: string;
  accept?: string;
  type?: string;
  body?: string;
  signal?: AbortSignal;
  /** Overrides the session's token. */
  bearer?: string | null;
}

/** The session's, which session.ts sets. Without a token, the browser may present a certificate. */
export const credentials = { token: null as string | null, isLocal: false };

/** Whether `kubun console` serves the page. */
export const hasLocalSession = (): boolean => credentials.isLocal;

/** The path of the last request whose credentials the server has rejected. */
export const lastRejection = new SharedState("");

/** Whether the server is down, so that the error says nothing about the request. */
export const isOutage = ({ code }: ApiError): boolean => [0, 502, 503, 504].includes(code);

/** Whether a request changes nothing, and is therefore safe to retry. */
const isReadOnly = (method: string, path: string) =>
  method === "GET" || /[?&]dryRun=All\b|reviews(\?|$)|^\/kubun\./.test(path);

/** Milliseconds before each retry. */
const retryDelays = [0, 100, 300, 900];

/**
 * Browsers abort requests in flight when the machine gets a new address, which happens whenever a
 * pod starts on it. Read-only requests are therefore retried.
 */
async function send(path: string, init: RequestInit & { method: string }): Promise<Response> {
  for (const ms of isReadOnly(init.method, path) ? retryDelays : []) {
    try {
      return await backend.fetch(path, init);
    } catch (error) {
      if (init.signal?.aborted) throw error;
      await pause(ms);
    }
  }
  return backend.fetch(path, init);
}

/** The server's warnings that the user has not dismissed. */
export const warnings = new SharedState<readonly string[]>([]);
const seenGetWarnings = new Set<string>();

/**
 * Records a response's Warning headers. A warning from a GET is shown only once, because views poll
 * the same objects.
 */
function collectWarnings({ headers }: Response, method: string): void {
  for (const text of parseWarnings(headers.get("warning") ?? "")) {
    if (!seenGetWarnings.has(text) && !warnings.value.includes(text))
      warnings.set([...warnings.value, text]);
    if (method === "GET") seenGetWarnings.add(text);
  }
}

/** A warning about a read, such as that its kind is deprecated, does not apply to other views. */
export const dropReadWarnings = (): void =>
  warnings.set(warnings.value.filter((text) => !seenGetWarnings.has(text)));

/** Throws an ApiError for an error response, or if the server is unreachable. */
export async function request(
  path: string,
  {
    method = "GET",
    accept = "application/json",
    type,
    body,
    signal,
    bearer = credentials.token,
  }: RequestOptions = {},
): Promise<Response> {
  const headers: Record<string, string> = { accept };
  if (bearer) headers.authorization = `Bearer ${bearer}`;
  // Behind a proxy, the history of Secrets is served only with the caller's own token.
  if (bearer && path.startsWith("/kubun.")) headers[CALLER_AUTHORIZATION] = `Bearer ${bearer}`;
  if (type) headers["content-type"] = type;
  let response: Response;
  try {
    response = await send(path, { method, headers, body, signal });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new ApiError(0, "Cannot reach the server.");
  }
  collectWarnings(response, method);
  // A 401 from behind the proxy refuses the API server, and not the user.
  if (response.status === 401 && !/^\/api\/v1\/nodes\/[^/]+\/proxy\//.test(path))
    lastRejection.set(path);
  return throwIfError(response);
}

async function throwIfError(response: Response): Promise<Response> {
  if (response.ok) return response;
  const text = await response.text();
  let status: { message?: string; reason?: string; details?: { causes?: Cause[] } } = {};
  try {
    status = JSON.parse(text) ?? {};
  } catch {
    // A proxy responds in plain text.
  }
  throw new ApiError(
    response.status,
    status.message ?? (text.trim() || `HTTP ${response.status}`),
    status.reason,
    status.details?.causes,
  );
}

/**
 * How many logs a view may follow. Through `kubectl proxy`, all tabs share six HTTP/1.1
 * connections.
 */
export const maxStreams = (): number =>
  location.protocol === "http:" && !hasLocalSession() && !backend.isInBrowser ? 3 : 50;

/** A GET whose response stays open: a watch or a log. Throws as `request` does. */
export async function stream(
  path: string,
  { accept = "application/json", signal }: Pick<RequestOptions, "accept" | "signal">,
): Promise<Response> {
  if (!hasLocalSession()) return request(path, { accept, signal });
  signal?.throwIfAborted();
  const socket = openSocket(path, STREAM_PROTOCOL);
  socket.binaryType = "arraybuffer";
  const close = () => socket.close();
  signal?.addEventListener("abort", close);
  const head = Promise.withResolvers<number>();
  const body = new ReadableStream<Uint8Array>({
    start(chunks) {
      socket.onopen = () => socket.send(accept);
      socket.onmessage = ({ data }) =>
        typeof data === "string"
          ? head.resolve(Number(data))
          : chunks.enqueue(new Uint8Array(data));
      socket.onclose = ({ code }) => {
        signal?.removeEventListener("abort", close);
        head.reject(new ApiError(0, "Cannot reach the server."));
        if (code === 1000) chunks.close();
        else chunks.error(new Error("The connection was lost."));
      };
    },
    cancel() {
      socket.onclose = null;
      close();
    },
  });
  return throwIfError(new Response(body, { status: await head.promise }));
}

/** Resolves after `ms` milliseconds. */
export const pause = (ms: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Returns the parsed response. Without `pretty=false`, the API server indents JSON for browsers.
 */
export async function getJson<T>(path: string, options?: RequestOptions): Promise<T> {
  const response = await request(`${path}${path.includes("?") ? "&" : "?"}pretty=false`, options);
  return jsonSerializer.decodeObject(await response.text()).value as T;
}

/** Sends an object as JSON, and returns the parsed response. */
export const sendJson = <T>(
  method: string,
  path: string,
  body: unknown,
  options?: RequestOptions,
): Promise<T> =>
  getJson<T>(path, {
    method,
    type: "application/json",
    body: jsonSerializer.encodeObject(body),
    ...options,
  });

/** Parses a response body of newline-delimited JSON, and yields one value per line. */
export async function* jsonLines<T>(response: Response): AsyncGenerator<T> {
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop()!;
    for (const line of lines) if (line) yield jsonSerializer.decodeObject(line).value as T;
  }
}

/** Browsers cannot set headers on a WebSocket, so the token is sent as a subprotocol. */
export function openSocket(path: string, protocol: string): WebSocket {
  const bearer = credentials.token;
  const encoded =
    bearer && btoa(bearer).replaceAll("+", "-").replaceAll("/", "_").replace(/=+$/, "");
  const protocols = encoded ? [protocol, BEARER_PROTOCOL + encoded] : [protocol];
  return new WebSocket(`${location.origin.replace(/^http/, "ws")}${apiPrefix()}${path}`, protocols);
}
