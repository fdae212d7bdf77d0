// `fetch` on node:http, with Bun's extensions: Unix sockets and per-request TLS options.
import {
  type ClientRequest,
  Agent as HttpAgent,
  type IncomingMessage,
  request as requestHttp,
} from "node:http";
import { request as requestHttps } from "node:https";
import { Readable } from "node:stream";
import { obtain } from "../tls/recent.ts";
import { acquireDialSlot } from "./dial-queue.ts";
import type { FetchOptions } from "./model/fetch.ts";
import { isBun, isDeno } from "./name.ts";
import { verifyingAgent } from "./verifying-agent.ts";

/** Idle connections are closed before the 90 seconds after which API servers close them. */
export const pooling = {
  keepAlive: true,
  maxSockets: Number.POSITIVE_INFINITY,
  maxFreeSockets: 256,
  timeout: 60_000,
};
const plainAgents = new Map<string, HttpAgent>();
/** The limit for a response's headers. A registry's redirect may exceed the default of 16 KiB. */
const MAX_HEADER_BYTES = 2 ** 20;

const withoutBody = new Set([101, 204, 205, 304]);

/**
 * Readable.toWeb is not used: on Node.js 20, it throws an uncaught error if data arrives after the
 * reader has canceled.
 */
function bodyOf(message: IncomingMessage): ReadableStream<Uint8Array> {
  const chunks = message[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => void message.destroy(),
  });
}

function responseOf(message: IncomingMessage): Response {
  const headers = new Headers();
  for (let i = 0; i < message.rawHeaders.length; i += 2)
    headers.append(message.rawHeaders[i]!, message.rawHeaders[i + 1]!);
  const { statusCode: status = 0, statusMessage: statusText = "" } = message;
  if (withoutBody.has(status)) message.resume();
  const body = withoutBody.has(status) ? null : bodyOf(message);
  return new Response(body, { status, statusText, headers });
}

function agentFor({ protocol, origin }: URL, { proxy, tls = {}, pool }: FetchOptions): HttpAgent {
  // Older versions of Node.js would ignore `proxyEnv`, and connect directly.
  if (proxy && !isBun && !isDeno)
    throw new Error(`${origin} is behind a proxy, which kubun cannot use on Node.js`);
  if (protocol === "https:") return verifyingAgent(tls, proxy || undefined, pooling, pool);
  if (proxy) return new HttpAgent({ proxyEnv: { HTTP_PROXY: proxy } });
  return obtain(plainAgents, `${pool}`, () => new HttpAgent(pooling));
}

/**
 * If a connection that was used before fails, or is destroyed, before the response, Deno sends the
 * request again, whatever its method.
 */
function preventResending(request: ClientRequest): void {
  request.reusedSocket = false;
}

function destroyOnAbort(request: ClientRequest, signal: AbortSignal): void {
  const abort = (): void => {
    const error = new Error("The operation was aborted", { cause: signal.reason });
    preventResending(request);
    // If the whole response has arrived, Node.js 20 removes its listener before the error is emitted.
    request.socket?.on("error", () => {});
    request.destroy(Object.assign(error, { name: "AbortError", code: "ABORT_ERR" }));
  };
  if (signal.aborted) return abort();
  signal.addEventListener("abort", abort, { once: true });
  request.once("close", () => signal.removeEventListener("abort", abort));
}

interface NodeFetchOptions extends FetchOptions {
  /** Opens and verifies the connections. */
  agent?: HttpAgent;
  /** For a request to a proxy: the URL that it should forward to. */
  requestTarget?: string;
}

/** Like `fetch`, but does not follow redirects. */
export async function nodeFetch(input: string | URL, init: NodeFetchOptions): Promise<Response> {
  const url = new URL(input);
  const { unix } = init;
  const content = new Request(url, {
    method: init.method ?? "GET",
    headers: init.headers ?? {},
    body: init.body ?? null,
    duplex: "half",
  } as RequestInit);
  const { promise, resolve, reject } = Promise.withResolvers<Response>();
  // For some methods, Node would send a body without any framing header.
  const isStream = init.body instanceof ReadableStream;
  const body = isStream || !content.body ? undefined : new Uint8Array(await content.arrayBuffer());
  const length: Record<string, string> = isStream
    ? { "transfer-encoding": "chunked" }
    : body
      ? { "content-length": `${body.length}` }
      : {};
  const options = {
    agent: init.agent ?? agentFor(url, init),
    dialSignal: init.signal ?? undefined,
    maxHeaderSize: MAX_HEADER_BYTES,
    method: content.method,
    headers: { ...Object.fromEntries(content.headers), ...length },
    ...(init.requestTarget && { path: init.requestTarget }),
    ...(unix ? { socketPath: unix } : {}),
  };
  const onResponse = (message: IncomingMessage) => resolve(responseOf(message));
  // Requests that stay open have a queue of their own, so that a thousand new watches delay no
  // other request.
  const releaseSlot = await acquireDialSlot(
    `${unix ?? url.origin} ${init.timeout === false}`,
    init.signal,
  );
  try {
    const request: ClientRequest =
      url.protocol === "https:"
        ? requestHttps(url, options, onResponse)
        : requestHttp(url, options, onResponse);
    request.on("error", (error) => reject(init.signal?.aborted ? init.signal.reason : error));
    if (!["GET", "HEAD"].includes(content.method))
      request.once("socket", () => preventResending(request));
    if (init.signal) destroyOnAbort(request, init.signal);
    if (isStream) Readable.fromWeb(content.body as never).pipe(request);
    else request.end(body);
    await Promise.race([promise, new Promise((sent) => request.once("finish", sent))]);
  } finally {
    releaseSlot();
  }
  return await promise;
}
