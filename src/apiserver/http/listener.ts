// TLS sockets with HTTP/1.1 and HTTP/2 on one port, and client certificates:
// src/rpc's connections, handed to a fetch function that answers with Replies.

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
import { fail, send } from "./send.ts";
import { withProtocolToken } from "./websocket-token.ts";

const log = logger("kube-apiserver");

export type Handler = (request: Incoming) => Promise<Response> | Response;
export type UpgradeHandler = (request: Incoming, socket: Duplex, head: Uint8Array) => void;

/** What those who answer calls tell their port, and are told by it. */
export interface Port {
  /** As a Sink has it. */
  readonly whenEnding: Sink["whenEnding"];
  /** Something is under way that the port's end waits for; returns what says that it is done. */
  enter(): () => void;
}

export interface ListenerOptions {
  host: string;
  /** 0 takes a free one. */
  port: number;
  tls: TlsServerOptions;
  /** Added to every response of `handler`: names and values in turn. */
  headers?: readonly string[];
  handler: Handler;
  upgrade: UpgradeHandler;
  cors?: AllowedOrigins | undefined;
  /** Answers calls of gRPC and its kin; made at the first one. Absent, they are requests like others. */
  calls?(port: Port): RpcHandler;
  /** Answers in place of a handler that takes too long; absent, the request is broken off. */
  late?(request: Incoming): Response;
  /** Milliseconds for a request and its answer, unless Incoming.unhurried. */
  requestTimeout: number;
  /** Streams that a connection of HTTP/2 may have open; 0 for 100, as upstream's. */
  maxStreams: number;
  /** A TLS handshake came to nothing. */
  handshakeFailed?(): void;
  /** Share of the requests of HTTP/2 after which the client is asked to connect anew; 0. */
  goawayChance?: number;
  /** Milliseconds that a connection may be idle; 90 000. */
  idleTimeout?: number;
  /** Milliseconds for the handshake and the head of the first request; 32 000. */
  headTimeout?: number;
}

/** Requests to become one of these go to the upgrade handler. */
const protocols = new Set(["websocket", "spdy/3.1", TUNNEL_PROTOCOL]);
/** What a client may send of a body before it is read: most objects are smaller. */
const STREAM_WINDOW = 256 * 1024;
/** Bytes of a request's head, as upstream has it: the commands of exec stand there. */
const MAX_HEAD = 1024 * 1024;
/** Milliseconds, as upstream has it. */
const TCP_KEEP_ALIVE = 180_000;
/** Milliseconds that answers without an end, and tunnels, have once all others are through. */
const LAST_WORDS = 200;

/** Milliseconds that an answer waits for the rest of a request. */
const PATIENCE = 1000;

/**
 * An answer that needs nothing of the request's body, such as 401, while that
 * is on its way: HTTP/2 then breaks the request off, and some clients throw
 * the answer away with it (curl 7.88 does).
 */
const isEarly = ({ exchange, incoming }: Underway): boolean =>
  !incoming.rest.complete &&
  // HTTP/1.1 sends its answers in any case.
  !exchange.proceed &&
  (incoming.length ?? Number.POSITIVE_INFINITY) <= STREAM_WINDOW &&
  incoming.header("expect") === undefined;

const CALL_PATH = /^\/(kubun|grpc\.reflection)\./;

/** Whether a request is a call of one of kubun's own services: "/kubun.cluster.v1.Objects/Get". */
function isCall(fields: readonly string[]): boolean {
  for (let i = 0; i < fields.length; i += 2) if (fields[i] === ":path") return CALL_PATH.test(fields[i + 1]!);
  return false;
}

interface Underway {
  readonly exchange: Exchange;
  readonly incoming: Incoming;
}

export class Listener {
  readonly #options: ListenerOptions;
  #listener: Http2Listener | undefined;
  #calls: RpcHandler | undefined;
  readonly #underway: Deadlines<Underway>;
  /** What calls of gRPC and its kin ask for; they have their own deadlines. */
  readonly #called: Deadlines<object>;
  readonly #endings = new Set<() => void>();

  constructor(options: ListenerOptions) {
    this.#options = options;
    this.#underway = new Deadlines(options.requestTimeout, (late) => this.#late(late));
    this.#called = new Deadlines(options.requestTimeout, () => undefined);
  }

  /** Resolves with the port. */
  async listen(): Promise<number> {
    const { host, port, tls, upgrade, goawayChance, idleTimeout = 90_000, headTimeout = 32_000 } = this.#options;
    const maxStreams = this.#options.maxStreams || 100;
    const callsOf = (fields: readonly string[]) => (isCall(fields) ? this.#callHandler() : undefined);
    this.#listener = await listen(
      { host, port },
      {
        // A certificate that is wrong is answered with 401, as upstream does, rather than with silence.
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
          callsOf(fields)?.request(stream, fields, end, peer) ??
          this.#answer(stream, fields, end, peer),
        request1: (exchange, fields, end, peer) =>
          this.#crossOrigin(exchange, fields, end, peer) ??
          callsOf(fields)?.request1(exchange, fields, end, peer) ??
          this.#answer(exchange, fields, end, peer),
        upgrades: {
          takes: (protocol) => protocols.has(protocol),
          accept(socket, fields, head, peer) {
            // Whoever answers has to hear of errors only while it does.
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
   * Stops accepting, ends watches, gives requests under way `grace`
   * milliseconds, then ends every connection.
   */
  async close(grace = 0): Promise<void> {
    this.#listener?.drain();
    for (const end of [...this.#endings]) end();
    if (grace > 0) await Promise.all([this.#underway.idle(grace), this.#called.idle(grace)]);
    await this.#listener?.close(Math.min(grace, LAST_WORDS));
  }

  /** Answers a request from a page of an allowed origin, which is never native gRPC. Undefined for any other. */
  #crossOrigin(plain: Exchange, fields: readonly string[], end: boolean, peer: Peer): StreamListener | undefined {
    const exchange = this.#options.cors?.admit(plain, fields, isCall(fields));
    if (!exchange) return undefined;
    if (exchange === "answered") return { headers() {}, data() {}, failed() {} };
    const calls = isCall(fields) ? this.#callHandler() : undefined;
    return calls?.request1(exchange, fields, end, peer) ?? this.#answer(exchange, fields, end, peer);
  }

  #callHandler(): RpcHandler | undefined {
    const enter = () => {
      const one = {};
      this.#called.add(one);
      return () => this.#called.delete(one);
    };
    this.#calls ??= this.#options.calls?.({ whenEnding: this.#whenEnding, enter });
    return this.#calls;
  }

  #answer(exchange: Exchange, fields: readonly string[], end: boolean, peer: Peer): StreamListener {
    const incoming = new Incoming(fields, end, peer, exchange);
    if (this.#options.headers) incoming.marks = this.#options.headers;
    void this.#run({ exchange, incoming });
    return incoming.rest;
  }

  async #run(underway: Underway): Promise<void> {
    const { exchange, incoming } = underway;
    try {
      const response = this.#options.handler(incoming);
      if (!incoming.unhurried) this.#underway.add(underway);
      const answer = await response;
      if (isEarly(underway)) await incoming.rest.arrived(PATIENCE);
      await send(exchange, incoming, answer, this.#whenEnding);
    } catch (error) {
      if (!incoming.rest.gone) {
        log.error("Failed to handle request", error, { path: incoming.target });
        fail(exchange, incoming);
      }
    } finally {
      this.#underway.delete(underway);
      incoming.onDone?.(incoming.sent);
    }
  }

  /** Upstream too gives a slow reader of a long answer no more time than a slow handler. */
  #late({ exchange, incoming }: Underway): void {
    log.error("Request timed out", undefined, { path: incoming.target, answered: incoming.answered });
    const instead = incoming.answered ? undefined : this.#options.late?.(incoming);
    if (instead) void send(exchange, incoming, instead, this.#whenEnding);
    else exchange.reset(ErrorCode.INTERNAL_ERROR);
    // What still works on it finds nobody there.
    incoming.rest.failed();
  }

  readonly #whenEnding = (callback: () => void): (() => void) => {
    this.#endings.add(callback);
    return () => this.#endings.delete(callback);
  };
}
