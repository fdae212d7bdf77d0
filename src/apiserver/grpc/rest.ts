// Runs gRPC calls as REST requests, so that they get the same authentication, authorization and
// auditing.
import type { Duplex } from "node:stream";
import { ClientMistakeError, StatusError, timeout } from "../../api/status.ts";
import { HttpTransport } from "../../client/http.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { Buffer } from "../../platform/buffer.ts";
import { duplexPair } from "../../platform/node-streams.ts";
import { streamChunks } from "../../platform/stream-chunks.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import {
  dialExec,
  type ExecStreams,
  type RemoteCommand,
  UpgradeRefused,
} from "../../rpc/remotecommand/mod.ts";
import type { ShutdownHooks } from "../http/dispatcher.ts";
import { Incoming } from "../http/incoming.ts";
import {
  lengthOf,
  pipeBody,
  Reply,
  type Sink,
  type SplitList,
  statusCodeOf,
} from "../http/reply.ts";
import { responseOf } from "../http/response.ts";
import { bytesOf } from "../http/send.ts";
import type { Grant } from "../model/request.ts";
import { rpcErrorFromBody, rpcErrorFromMistake, rpcErrorFromStatus } from "./errors.ts";
import { guardedFields, type ThroughProxy } from "./proxy-guard.ts";

/**
 * The REST handler chain. `authorize` rejects on failure; the other methods send an error response
 * instead.
 */
export interface RestHandler {
  fetch(incoming: Incoming): Promise<Response>;
  /** Resolves with the user's name, or with undefined for invalid credentials. */
  authenticate(incoming: Incoming): Promise<string | undefined>;
  authorize(incoming: Incoming): Promise<Grant>;
  upgrade(incoming: Incoming, socket: Duplex, head: Uint8Array): Promise<void>;
}

export interface RestRequest {
  method?: string;
  /** The path, including the query string. */
  path: string;
  accept?: string;
  contentType?: string;
  body?: string;
}

/** The part of a call on whose behalf a request is made. */
export type Caller = Pick<
  HandlerContext,
  "requestFields" | "client" | "signal" | "responseHeaders"
>;

export interface BodyReceiver {
  /** Called when the request has been accepted. */
  opened(): void;
  /** Can return a promise to pause the response, or throw to end it. */
  write(chunk: Uint8Array): Promise<void> | void;
}

interface RestResult {
  reply: Response;
  done(bytesSent: number): void;
  incoming: Incoming;
}

/** A placeholder, because fetch needs absolute URLs. */
const ORIGIN = "http://apiserver";

/** Transport headers, which are not forwarded. */
const TRANSPORT_HEADER =
  /^(:.*|accept|accept-encoding|accept-language|content-.*|te|expect|connection|upgrade|transfer-encoding|grpc-.*|connect-.*|x-grpc-web|x-caller-authorization)$/;

/** Disables the pretty-printing that curl and browsers get by default. */
const withoutPretty = (path: string): string =>
  `${path}${path.includes("?") ? "&" : "?"}pretty=false`;

/** As header values, which are byte strings. */
function warningsOf(reply: Response): string[] {
  if (!(reply instanceof Reply)) return [reply.headers.get("warning") ?? []].flat();
  return [reply.headerFields.warning ?? []]
    .flat()
    .map((text) => Buffer.from(text).toString("latin1"));
}

export class RestBridge {
  readonly #handler: RestHandler;
  readonly #timeout: number;
  readonly #shutdownHooks: ShutdownHooks;
  readonly #throughProxy: ThroughProxy;

  /** @param timeout milliseconds for a request that is not long-running */
  constructor(
    handler: RestHandler,
    timeout: number,
    shutdownHooks: ShutdownHooks,
    throughProxy: ThroughProxy,
  ) {
    this.#handler = handler;
    this.#timeout = timeout;
    this.#shutdownHooks = shutdownHooks;
    this.#throughProxy = throughProxy;
  }

  /** Every request takes its credentials from here, so that none bypasses the guard. */
  #credentialsOf(context: Caller, path: string): string[] {
    const fields = guardedFields(context, path, this.#throughProxy);
    return fields.filter((_, i) => !TRANSPORT_HEADER.test(fields[i - (i % 2)]!));
  }

  /** Makes a request and returns the response body. Throws an RpcError if the request fails. */
  async request(context: Caller, request: RestRequest): Promise<Uint8Array> {
    return this.#readBody(
      await this.#request(context, { ...request, path: withoutPretty(request.path) }),
    );
  }

  /** Like `request`, but returns the cached bytes of the items, so that nothing has to find them again. */
  async list(context: Caller, request: RestRequest): Promise<Uint8Array | SplitList> {
    const result = await this.#request(context, { ...request, path: withoutPretty(request.path) });
    const { reply } = result;
    if (!(reply instanceof Reply && reply.splitList && Array.isArray(reply.payload)))
      return this.#readBody(result);
    result.done(lengthOf(reply.payload));
    return reply.splitList();
  }

  /** Streams the response body. */
  async *stream(context: Caller, request: RestRequest): AsyncGenerator<Uint8Array> {
    const result = await this.#request(context, request);
    let bytesSent = 0;
    try {
      for await (const chunk of streamChunks(this.#responseOf(result).body)) {
        bytesSent += chunk.length;
        yield chunk;
      }
    } finally {
      result.done(bytesSent);
    }
  }

  /** Like `stream`, without the cost of a ReadableStream and an iterator for each chunk. */
  async pipe(context: Caller, request: RestRequest, receiver: BodyReceiver): Promise<void> {
    const result = await this.#request(context, request);
    const { reply, incoming } = result;
    let bytesSent = 0;
    let failure: unknown;
    const sink: Sink = {
      signal: incoming.signal,
      connection: context.client,
      onShutdown: this.#shutdownHooks.onShutdown,
      flush() {},
      write(chunk) {
        if (sink.signal.aborted) return;
        const bytes = bytesOf(chunk);
        bytesSent += bytes.length;
        try {
          return receiver.write(bytes);
        } catch (error) {
          failure = error;
          incoming.bodyReader.failed();
        }
      },
    };
    try {
      receiver.opened();
      if (reply instanceof Reply && typeof reply.payload === "function") await reply.payload(sink);
      else await pipeBody(this.#responseOf(result).body ?? new Blob([]).stream(), sink);
    } finally {
      result.done(bytesSent);
    }
    if (failure) throw failure;
  }

  /** A text that is the same for all calls of one user. Undefined for invalid credentials. */
  async identify(context: Caller): Promise<string | undefined> {
    const fields = [":method", "GET", ":path", "/api", ...this.#credentialsOf(context, "/api")];
    const incoming = new Incoming(fields, true, context.client);
    const name = await this.#handler.authenticate(incoming);
    return name && JSON.stringify([name, incoming.header("impersonate-user")]);
  }

  /**
   * Asks the authorizer whether the caller may make a request, and audits it, without making it.
   * Rejects with a StatusError if not.
   */
  async authorize(
    context: HandlerContext,
    method: "GET" | "POST" | "DELETE",
    path: string,
  ): Promise<Grant> {
    return await this.#handler.authorize(
      new Incoming(
        [":method", method, ":path", path, ...this.#credentialsOf(context, path)],
        true,
        context.client,
      ),
    );
  }

  /**
   * Runs work that has no REST equivalent under a request's protections: the caller must be allowed
   * to read discovery, the work occupies a flow control seat, and its signal aborts at the request
   * timeout. The work must not make requests, which could wait for that seat.
   */
  async runWithRequestLimits<T>(
    context: HandlerContext,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { done } = await this.#request(context, { path: "/api" });
    const deadline = new AbortController();
    const timer = setTimeout(
      () => deadline.abort(timeout("request did not complete within the allotted timeout")),
      this.#timeout,
    );
    try {
      return await work(AbortSignal.any([context.signal, deadline.signal]));
    } catch (error) {
      throw error instanceof StatusError ? rpcErrorFromStatus(error.status) : error;
    } finally {
      clearTimeout(timer);
      done(0);
    }
  }

  /** An ApiTransport with the caller's credentials. */
  transport(context: HandlerContext): ApiTransport {
    const fetch = async (
      url: string,
      { method, headers, body, signal }: RequestInit,
    ): Promise<Response> => {
      const contentType = new Headers(headers).get("content-type") ?? undefined;
      const request = {
        method,
        path: withoutPretty(url.slice(ORIGIN.length)),
        contentType,
        body: body as string | undefined,
      };
      const ended = signal ? AbortSignal.any([context.signal, signal]) : context.signal;
      const result = await this.#send(context, request, ended);
      const { done, incoming } = result;
      const response = this.#responseOf(result);
      if (incoming.state.longRunning) {
        if (ended.aborted) done(0);
        else ended.addEventListener("abort", () => done(0), { once: true });
        return response;
      }
      const responseBody = await response.bytes();
      done(responseBody.length);
      return new Response(responseBody, { status: response.status, headers: response.headers });
    };
    return new HttpTransport({ server: ORIGIN }, { fetch });
  }

  async #request(context: Caller, request: RestRequest): Promise<RestResult> {
    const result = await this.#send(context, request);
    const { reply, incoming } = result;
    for (const warning of warningsOf(reply)) context.responseHeaders.append("warning", warning);
    const code = statusCodeOf(reply);
    if (code < 300) return result;
    const body = await this.#readBody(result);
    const { error } = incoming.state;
    throw error instanceof ClientMistakeError
      ? rpcErrorFromMistake(error)
      : rpcErrorFromBody(code, body);
  }

  #responseOf({ reply, incoming }: RestResult): Response {
    return responseOf(reply, incoming, this.#shutdownHooks.onShutdown);
  }

  async #readBody(result: RestResult): Promise<Uint8Array> {
    const { reply, done } = result;
    let body: Uint8Array | undefined;
    try {
      body =
        reply instanceof Reply && typeof reply.payload !== "function"
          ? bytesOf(reply.payload)
          : await this.#responseOf(result).bytes();
      return body;
    } finally {
      done(body?.length ?? 0);
    }
  }

  async #send(context: Caller, request: RestRequest, signal = context.signal): Promise<RestResult> {
    const { method = "GET", path, accept = "application/json", contentType, body } = request;
    const fields = [
      ":method",
      method,
      ":path",
      path,
      "accept",
      accept,
      ...this.#credentialsOf(context, path),
    ];
    const bytes = Buffer.from(body ?? "");
    if (contentType)
      fields.push("content-type", contentType, "content-length", String(bytes.length));
    const incoming = new Incoming(fields, bytes.length === 0, context.client);
    if (bytes.length > 0) incoming.bodyReader.data(bytes, true);
    const onAbort = () => incoming.bodyReader.failed();
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort, { once: true });
    const done = (bytesSent: number) => {
      signal.removeEventListener("abort", onAbort);
      incoming.done(bytesSent);
    };
    return { reply: await this.#respond(incoming), done, incoming };
  }

  async #respond(incoming: Incoming): Promise<Response> {
    const answer = this.#handler.fetch(incoming);
    if (incoming.state.longRunning) return answer;
    const release = this.#shutdownHooks.trackOperation();
    try {
      return await answer;
    } finally {
      release();
    }
  }

  /** Opens an exec session. The path identifies the pod and the command. */
  async exec(context: Caller, path: string, streams: ExecStreams): Promise<RemoteCommand> {
    const credentials = this.#credentialsOf(context, path);
    const request = (headers: readonly (readonly [string, string])[]): Duplex => {
      const [clientEnd, serverEnd] = duplexPair();
      const fields = [":method", "POST", ":path", path, "connection", "Upgrade", ...credentials];
      for (const [name, value] of headers) fields.push(name.toLowerCase(), value);
      serverEnd.on("error", () => serverEnd.destroy());
      void this.#handler.upgrade(
        new Incoming(fields, true, context.client),
        serverEnd,
        Buffer.alloc(0),
      );
      return clientEnd;
    };
    try {
      return await dialExec(
        {
          url: `https://apiserver${path}`,
          request,
          signal: context.signal,
          timeout: this.#timeout,
        },
        streams,
      );
    } catch (error) {
      throw error instanceof UpgradeRefused ? rpcErrorFromBody(error.status, error.body) : error;
    }
  }
}
