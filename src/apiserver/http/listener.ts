// Serves HTTP/1.1 and HTTP/2 on one TLS port with client certificates, using the connections of src/rpc.

import type { Duplex } from "node:stream";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { logger } from "../../platform/log.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import { ErrorCode } from "../../rpc/model/http2-errors.ts";
import type { Peer } from "../../rpc/model/peer.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";
import type { TlsServerOptions } from "../../rpc/model/types.ts";
import type { RpcHandler } from "../../rpc/server.ts";
import { type Http2Listener, listen } from "../../rpc/transport/server.ts";
import { TUNNEL_PROTOCOL } from "../../rpc/tunnel.ts";
import type { AllowedOrigins } from "./cors.ts";
import { Deadlines } from "./deadlines.ts";
import { Incoming } from "./incoming.ts";
import type { Sink } from "./reply.ts";
import { abortResponse, send } from "./send.ts";
import { withProtocolToken } from "./websocket-token.ts";

const log = logger("kube-apiserver");

export type Handler = (request: Incoming) => Promise<Response> | Response;
export type UpgradeHandler = (request: Incoming, socket: Duplex, head: Uint8Array) => void;

/** Lets gRPC handlers take part in the listener's graceful shutdown. */
export interface ShutdownHooks {
  /** See {@link Sink.onShutdown}. */
  readonly onShutdown: Sink["onShutdown"];
  /** Registers an operation that shutdown waits for. Returns a function that marks it as done. */
  trackOperation(): () => void;
}

export interface ListenerOptions {
  host: string;
  /** Port 0 picks a free port. */
  port: number;
  tls: TlsServerOptions;
  /** Headers for every response of `handler`, as alternating names and values. */
  headers?: readonly string[];
  handler: Handler;
  upgrade: UpgradeHandler;
  cors?: AllowedOrigins | undefined;
  /** Creates the gRPC, gRPC-Web and Connect handler on first use. Without it, calls go to `handler`. */
  createGrpcHandler?(shutdownHooks: ShutdownHooks): RpcHandler;
  /** The response to a request that timed out. Without it, the request is aborted. */
  timeoutResponse?(request: Incoming): Response;
  /** The timeout for handling a request and sending its response, in milliseconds. Long-running requests are exempt. */
  requestTimeout: number;
  /** The maximum number of concurrent streams per HTTP/2 connection. Zero means upstream's default of 100. */
  maxStreams: number;
  /** Called when a TLS handshake fails. */
  handshakeFailed?(): void;
  /** The fraction of HTTP/2 requests that trigger a GOAWAY. Defaults to 0. */
  goawayChance?: number;
  /** The idle timeout of a connection, in milliseconds. Defaults to 90 seconds. */
  idleTimeout?: number;
  /** The timeout for the TLS handshake and the first request's headers, in milliseconds. Defaults to 32 seconds. */
  headTimeout?: number;
}

/** Upgrades to these protocols go to the upgrade handler. */
const protocols = new Set(["websocket", "spdy/3.1", TUNNEL_PROTOCOL]);
/** The flow control window of a request body. Most objects are smaller. */
const STREAM_WINDOW = 256 * 1024;
/** Upstream's header size limit. It is large because exec commands are in the URL. */
const MAX_HEAD = 1024 * 1024;
/** Upstream's TCP keep-alive period, in milliseconds. */
const TCP_KEEP_ALIVE = 180_000;
/** Milliseconds that streams and tunnels get at shutdown, after other requests have finished. */
const STREAM_CLOSE_GRACE = 200;

/** Milliseconds that an early response waits for the rest of the request body. */
const BODY_WAIT = 1000;

/**
 * Whether a response, such as 401, would precede the end of the request body. HTTP/2 then resets the stream, and some
 * clients discard the response (curl 7.88 does).
 */
const isEarlyResponse = ({ exchange, incoming }: ActiveRequest): boolean =>
  !incoming.bodyReader.complete &&
  // Over HTTP/1.1, an early response always reaches the client.
  !exchange.sendContinue &&
  (incoming.length ?? Number.POSITIVE_INFINITY) <= STREAM_WINDOW &&
  incoming.header("expect") === undefined;

const GRPC_PATH = /^\/(kubun|grpc\.reflection)\./;

/** Whether a request is for one of kubun's gRPC services, such as "/kubun.cluster.v1.Objects/Get". */
function isGrpcRequest(fields: readonly string[]): boolean {
  for (let i = 0; i < fields.length; i += 2) if (fields[i] === ":path") return GRPC_PATH.test(fields[i + 1]!);
  return false;
}

interface ActiveRequest {
  readonly exchange: Exchange;
  readonly incoming: Incoming;
}

export class Listener {
  readonly #options: ListenerOptions;
  #listener: Http2Listener | undefined;
  #grpcHandler: RpcHandler | undefined;
  readonly #activeRequests: Deadlines<ActiveRequest>;
  /** Requests made for gRPC calls, which have their own deadlines. */
  readonly #activeCalls: Deadlines<object>;
  readonly #shutdownCallbacks = new Set<() => void>();

  constructor(options: ListenerOptions) {
    this.#options = options;
    this.#activeRequests = new Deadlines(options.requestTimeout, (expired) => this.#timeOut(expired));
    this.#activeCalls = new Deadlines(options.requestTimeout, () => undefined);
  }

  /** Resolves with the port. */
  async listen(): Promise<number> {
    const { host, port, tls, upgrade, goawayChance, idleTimeout = 90_000, headTimeout = 32_000 } = this.#options;
    const maxStreams = this.#options.maxStreams || 100;
    const grpcHandlerFor = (fields: readonly string[]) => (isGrpcRequest(fields) ? this.#getGrpcHandler() : undefined);
    this.#listener = await listen(
      { host, port },
      {
        // As upstream, an invalid certificate gets 401 rather than a failed handshake.
        tls: { ...tls, clientCa: tls.clientCa || undefined, admitUnverified: true },
        maxConcurrentStreams: maxStreams,
        streamWindow: STREAM_WINDOW,
        connectionWindow: STREAM_WINDOW * maxStreams,
        maxHeaderListSize: MAX_HEAD,
        tcpKeepAlive: TCP_KEEP_ALIVE,
        limits: { handshakeTimeout: headTimeout, maxIdle: idleTimeout },
        goawayChance,
        request: (stream, fields, end, peer) =>
          this.#crossOrigin(stream, fields, end, peer) ??
          grpcHandlerFor(fields)?.request(stream, fields, end, peer) ??
          this.#handleRest(stream, fields, end, peer),
        request1: (exchange, fields, end, peer) =>
          this.#crossOrigin(exchange, fields, end, peer) ??
          grpcHandlerFor(fields)?.request1(exchange, fields, end, peer) ??
          this.#handleRest(exchange, fields, end, peer),
        upgrades: {
          supports: (protocol) => protocols.has(protocol),
          accept(socket, fields, head, peer) {
            // The upgrade handler listens for errors only while it uses the socket.
            socket.on("error", () => socket.destroy());
            upgrade(new Incoming(withProtocolToken(fields), true, peer), socket, head);
          },
        },
        handshakeFailed: (error, address) => {
          this.#options.handshakeFailed?.();
          log.info("http: TLS handshake error", { from: address, err: error?.message }, 5);
        },
      },
    );
    return (this.#listener.address as { port: number }).port;
  }

  async useCertificate(pair: KeyPair): Promise<void> {
    await this.#listener?.useCertificate(pair);
  }

  async useClientCa(clientCa: string): Promise<void> {
    await this.#listener?.useClientCa(clientCa);
  }

  /**
   * Stops accepting connections, ends watches, waits up to `grace` milliseconds for in-flight requests,
   * and then closes every connection.
   */
  async close(grace = 0): Promise<void> {
    this.#listener?.drain();
    for (const end of [...this.#shutdownCallbacks]) end();
    if (grace > 0) await Promise.all([this.#activeRequests.waitUntilEmpty(grace), this.#activeCalls.waitUntilEmpty(grace)]);
    await this.#listener?.close(Math.min(grace, STREAM_CLOSE_GRACE));
  }

  /** Handles a cross-origin request from an allowed origin, which is never native gRPC. Returns undefined for other requests. */
  #crossOrigin(plain: Exchange, fields: readonly string[], end: boolean, peer: Peer): StreamListener | undefined {
    const exchange = this.#options.cors?.admit(plain, fields, isGrpcRequest(fields));
    if (!exchange) return undefined;
    if (exchange === "answered") return { headers() {}, data() {}, failed() {} };
    const calls = isGrpcRequest(fields) ? this.#getGrpcHandler() : undefined;
    return calls?.request1(exchange, fields, end, peer) ?? this.#handleRest(exchange, fields, end, peer);
  }

  #getGrpcHandler(): RpcHandler | undefined {
    const trackOperation = () => {
      const token = {};
      this.#activeCalls.add(token);
      return () => this.#activeCalls.delete(token);
    };
    this.#grpcHandler ??= this.#options.createGrpcHandler?.({ onShutdown: this.#onShutdown, trackOperation });
    return this.#grpcHandler;
  }

  #handleRest(exchange: Exchange, fields: readonly string[], end: boolean, peer: Peer): StreamListener {
    const incoming = new Incoming(fields, end, peer, exchange);
    if (this.#options.headers) incoming.responseHeaders = this.#options.headers;
    void this.#run({ exchange, incoming });
    return incoming.bodyReader;
  }

  async #run(active: ActiveRequest): Promise<void> {
    const { exchange, incoming } = active;
    try {
      const response = this.#options.handler(incoming);
      if (!incoming.longRunning) this.#activeRequests.add(active);
      const answer = await response;
      if (isEarlyResponse(active)) await incoming.bodyReader.waitUntilComplete(BODY_WAIT);
      await send(exchange, incoming, answer, this.#onShutdown);
    } catch (error) {
      if (!incoming.bodyReader.disconnected) {
        log.error("Failed to handle request", error, { path: incoming.target });
        abortResponse(exchange, incoming);
      }
    } finally {
      this.#activeRequests.delete(active);
      incoming.onDone?.(incoming.bytesSent);
    }
  }

  /** As upstream, the timeout also covers a client that reads the response slowly. */
  #timeOut({ exchange, incoming }: ActiveRequest): void {
    log.error("Request timed out", undefined, { path: incoming.target, answered: incoming.headersSent });
    const response = incoming.headersSent ? undefined : this.#options.timeoutResponse?.(incoming);
    if (response) void send(exchange, incoming, response, this.#onShutdown);
    else exchange.reset(ErrorCode.INTERNAL_ERROR);
    // The running handler sees this as a client disconnect.
    incoming.bodyReader.failed();
  }

  readonly #onShutdown = (callback: () => void): (() => void) => {
    this.#shutdownCallbacks.add(callback);
    return () => this.#shutdownCallbacks.delete(callback);
  };
}
