// Passes each request to the REST or the gRPC handler, and sends the response. It needs no sockets.

import { logger, stackOf } from "../../platform/log.ts";
import { sleep } from "../../platform/time/timers.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import { ErrorCode } from "../../rpc/model/http2-errors.ts";
import type { Peer } from "../../rpc/model/peer.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";
import type { RpcHandler } from "../../rpc/server.ts";
import type { AllowedOrigins } from "./cors.ts";
import { Deadlines } from "./deadlines.ts";
import { Incoming } from "./incoming.ts";
import type { Sink } from "./reply.ts";
import { abortResponse, send } from "./send.ts";

const log = logger("kube-apiserver");

export type Handler = (request: Incoming) => Promise<Response> | Response;

/** Lets gRPC handlers take part in a graceful shutdown. */
export interface ShutdownHooks {
  /** See {@link Sink.onShutdown}. */
  readonly onShutdown: Sink["onShutdown"];
  /** Registers an operation that shutdown waits for. Returns a function that marks it as done. */
  trackOperation(): () => void;
}

export interface DispatcherOptions {
  /** Headers for every response of `handler`, as alternating names and values. */
  headers?: readonly string[];
  handler: Handler;
  cors?: AllowedOrigins | undefined;
  /**
   * Creates the gRPC, gRPC-Web and Connect handler on first use. Without it, calls go to `handler`.
   */
  createGrpcHandler?(shutdownHooks: ShutdownHooks): RpcHandler;
  /**
   * Milliseconds after which a response that is still being sent is aborted. Long-running requests
   * are exempt.
   */
  requestTimeout: number;
}

/** The flow control window of a request body. Most objects are smaller. */
export const STREAM_WINDOW = 256 * 1024;
/** As upstream, a shutdown ends at least 200 watches a second. */
const MAX_WATCH_PAUSE = 5;
/** Milliseconds that an early response waits for the rest of the request body. */
const BODY_WAIT = 1000;

/**
 * Whether a response, such as 401, would precede the end of the request body. HTTP/2 then resets
 * the stream, and some clients discard the response (curl 7.88 does).
 */
const isEarlyResponse = ({ exchange, incoming }: ActiveRequest): boolean =>
  !incoming.bodyReader.complete &&
  // Over HTTP/1.1, an early response always reaches the client.
  !exchange.proceed &&
  (incoming.length ?? Number.POSITIVE_INFINITY) <= STREAM_WINDOW &&
  incoming.header("expect") === undefined;

export const GRPC_PATH = /^\/(kubun|grpc\.reflection)\./;

/**
 * Whether a request is for one of kubun's gRPC services, such as "/kubun.cluster.v1.Objects/Get".
 */
function isGrpcRequest(fields: readonly string[]): boolean {
  for (let i = 0; i < fields.length; i += 2)
    if (fields[i] === ":path") return GRPC_PATH.test(fields[i + 1]!);
  return false;
}

interface ActiveRequest {
  readonly exchange: Exchange;
  readonly incoming: Incoming;
}

export class Dispatcher {
  readonly #options: DispatcherOptions;
  #grpcHandler: RpcHandler | undefined;
  readonly #activeRequests: Deadlines<ActiveRequest>;
  /** Requests made for gRPC calls, which have their own deadlines. */
  readonly #activeCalls: Deadlines<object>;
  readonly #shutdownCallbacks = new Set<() => void>();

  constructor(options: DispatcherOptions) {
    this.#options = options;
    this.#activeRequests = new Deadlines(options.requestTimeout, (expired) =>
      this.#timeOut(expired),
    );
    this.#activeCalls = new Deadlines(options.requestTimeout, () => undefined);
  }

  /** Handles an HTTP/2 request. */
  readonly request: RpcHandler["request"] = (stream, fields, end, peer) =>
    this.#crossOrigin(stream, fields, end, peer) ??
    this.#grpcHandlerFor(fields)?.request(stream, fields, end, peer) ??
    this.#handleRest(stream, fields, end, peer);

  /** Handles an HTTP/1.1 or Fetch API request, which can use any protocol but native gRPC. */
  readonly request1: RpcHandler["request1"] = (exchange, fields, end, peer) =>
    this.#crossOrigin(exchange, fields, end, peer) ??
    this.#grpcHandlerFor(fields)?.request1(exchange, fields, end, peer) ??
    this.#handleRest(exchange, fields, end, peer);

  /**
   * Ends watches, and waits up to `grace` milliseconds for in-flight requests.
   * @param watchPeriod milliseconds over which the watches are ended, so that their clients do not
   *   all reach the other servers at once
   */
  async drain(grace: number, watchPeriod = 0): Promise<void> {
    const watches = [...this.#shutdownCallbacks];
    const pause = Math.min(watchPeriod / watches.length, MAX_WATCH_PAUSE);
    // A timer takes a millisecond at least, so shorter pauses are added up.
    let owed = 0;
    for (const end of watches) {
      if (owed >= MAX_WATCH_PAUSE) {
        await sleep(owed);
        owed = 0;
      }
      owed += pause;
      if (this.#shutdownCallbacks.has(end)) end();
    }
    if (grace > 0)
      await Promise.all([
        this.#activeRequests.waitUntilEmpty(grace),
        this.#activeCalls.waitUntilEmpty(grace),
      ]);
  }

  /**
   * Handles a cross-origin request from an allowed origin, which is never native gRPC. Returns
   * undefined for other requests.
   */
  #crossOrigin(
    plain: Exchange,
    fields: readonly string[],
    end: boolean,
    peer: Peer,
  ): StreamListener | undefined {
    const exchange = this.#options.cors?.admit(plain, fields, isGrpcRequest(fields));
    if (!exchange) return undefined;
    if (exchange === "answered") return { headers() {}, data() {}, failed() {} };
    return (
      this.#grpcHandlerFor(fields)?.request1(exchange, fields, end, peer) ??
      this.#handleRest(exchange, fields, end, peer)
    );
  }

  #grpcHandlerFor(fields: readonly string[]): RpcHandler | undefined {
    if (!isGrpcRequest(fields)) return undefined;
    const trackOperation = () => {
      const token = {};
      this.#activeCalls.add(token);
      return () => this.#activeCalls.delete(token);
    };
    this.#grpcHandler ??= this.#options.createGrpcHandler?.({
      onShutdown: this.#onShutdown,
      trackOperation,
    });
    return this.#grpcHandler;
  }

  #handleRest(
    exchange: Exchange,
    fields: readonly string[],
    end: boolean,
    peer: Peer,
  ): StreamListener {
    const incoming = new Incoming(fields, end, peer, exchange);
    if (this.#options.headers) incoming.state.responseHeaders = this.#options.headers;
    void this.#run({ exchange, incoming });
    return incoming.bodyReader;
  }

  async #run(active: ActiveRequest): Promise<void> {
    const { exchange, incoming } = active;
    try {
      const response = this.#options.handler(incoming);
      if (!incoming.state.longRunning) this.#activeRequests.add(active);
      const answer = await response;
      if (isEarlyResponse(active)) await incoming.bodyReader.waitUntilComplete(BODY_WAIT);
      await send(exchange, incoming, answer, this.#onShutdown);
    } catch (error) {
      if (!incoming.bodyReader.disconnected) {
        log.error("Failed to handle request", error, {
          path: incoming.target,
          stack: stackOf(error),
        });
        abortResponse(exchange, incoming);
      }
    } finally {
      this.#activeRequests.delete(active);
      incoming.done();
    }
  }

  /** As upstream, the timeout also covers a client that reads the response slowly. */
  #timeOut(active: ActiveRequest): void {
    const { exchange, incoming } = active;
    // The handler chain is about to answer 504, which must be sent in time too.
    if (!incoming.headersSent) return this.#activeRequests.add(active);
    log.error("Request timed out", undefined, { path: incoming.target, answered: true });
    exchange.reset(ErrorCode.INTERNAL_ERROR);
    incoming.bodyReader.failed();
  }

  readonly #onShutdown = (callback: () => void): (() => void) => {
    this.#shutdownCallbacks.add(callback);
    return () => this.#shutdownCallbacks.delete(callback);
  };
}
