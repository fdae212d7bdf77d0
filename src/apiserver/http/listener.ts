// Serves HTTP/1.1 and HTTP/2 on one TLS port with client certificates, using the connections of
// src/rpc.

import type { Duplex } from "node:stream";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { logger } from "../../platform/log.ts";
import type { TlsServerOptions } from "../../rpc/model/types.ts";
import { type Http2Listener, type ListenerSettings, listen } from "../../rpc/transport/server.ts";
import { TUNNEL_PROTOCOL } from "../../rpc/tunnel.ts";
import { Dispatcher, type DispatcherOptions, STREAM_WINDOW } from "./dispatcher.ts";
import { Incoming } from "./incoming.ts";
import { type Reply, textReply } from "./reply.ts";
import { withProtocolToken } from "./websocket-token.ts";

const log = logger("kube-apiserver");

export type UpgradeHandler = (request: Incoming, socket: Duplex, head: Uint8Array) => void;

export interface ListenerOptions extends DispatcherOptions {
  host: string;
  /** Port 0 picks a free port. */
  port: number;
  tls: TlsServerOptions;
  settings?: ListenerSettings | undefined;
  upgrade: UpgradeHandler;
  /** Whether a request can change its protocol. Any other is served without its Upgrade header. */
  canUpgrade?(request: Incoming): boolean;
  /**
   * The maximum number of concurrent streams per HTTP/2 connection. Zero means upstream's default
   * of 100.
   */
  maxStreams: number;
  shutdownSendRetryAfter?: boolean;
  /** In milliseconds. */
  shutdownWatchTerminationGracePeriod?: number;
  /** Called when a TLS handshake fails. */
  handshakeFailed?(): void;
  /** The fraction of HTTP/2 requests that trigger a GOAWAY. Defaults to 0. */
  goawayChance?: number;
  /** The idle timeout of a connection, in milliseconds. Defaults to 90 seconds. */
  idleTimeout?: number;
  /**
   * The timeout for the TLS handshake and the first request's headers, in milliseconds. Defaults to
   * 32 seconds.
   */
  headTimeout?: number;
}

/** Upgrades to these protocols go to the upgrade handler. */
const protocols = new Set(["websocket", "spdy/3.1", TUNNEL_PROTOCOL]);
/** Upstream's header size limit. It is large because exec commands are in the URL. */
const MAX_HEAD = 1024 * 1024;
/** Upstream's TCP keep-alive period, in milliseconds. */
const TCP_KEEP_ALIVE = 180_000;
/** Milliseconds that streams and tunnels get at shutdown, after other requests have finished. */
const STREAM_CLOSE_GRACE = 200;

/** Load balancers, probes and scrapers still get their answers during a shutdown. */
const ALWAYS_SERVED = /^\/(readyz|livez|healthz|version|metrics)\b/;

function retryLater(request: Incoming): Reply {
  // On a new connection, the retry can reach another API server.
  request.closeAfterResponse();
  const reply = textReply(429, "The apiserver is shutting down, please try again later.\n");
  reply.headerFields["retry-after"] = "5";
  return reply;
}

export class Listener {
  readonly #options: ListenerOptions;
  #listener: Http2Listener | undefined;
  readonly #dispatcher: Dispatcher;
  #isClosing = false;

  constructor(options: ListenerOptions) {
    this.#options = options;
    const handler: ListenerOptions["handler"] = async (request) =>
      this.#isClosing && !ALWAYS_SERVED.test(request.target)
        ? retryLater(request)
        : options.handler(request);
    this.#dispatcher = new Dispatcher(
      options.shutdownSendRetryAfter ? { ...options, handler } : options,
    );
  }

  /** Resolves with the port. */
  async listen(): Promise<number> {
    const {
      host,
      port,
      tls,
      upgrade,
      canUpgrade = () => true,
      goawayChance,
      idleTimeout = 90_000,
      headTimeout = 32_000,
    } = this.#options;
    const maxStreams = this.#options.maxStreams || 100;
    this.#listener = await listen(
      { host, port },
      {
        ...this.#options.settings,
        // As upstream, an invalid certificate gets 401 rather than a failed handshake.
        tls: { ...tls, clientCa: tls.clientCa || undefined, admitUnverified: true },
        maxConcurrentStreams: maxStreams,
        streamWindow: STREAM_WINDOW,
        connectionWindow: STREAM_WINDOW * maxStreams,
        maxHeaderListSize: MAX_HEAD,
        tcpKeepAlive: TCP_KEEP_ALIVE,
        limits: { handshakeTimeout: headTimeout, maxIdle: idleTimeout },
        goawayChance,
        request: this.#dispatcher.request,
        request1: this.#dispatcher.request1,
        upgrades: {
          supports: (protocol, fields) =>
            protocols.has(protocol) && canUpgrade(new Incoming(fields, true)),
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
   * Stops accepting connections, ends watches, waits up to `grace` milliseconds for in-flight
   * requests, and then closes every connection.
   */
  async close(grace = 0): Promise<void> {
    const { shutdownSendRetryAfter, shutdownWatchTerminationGracePeriod } = this.#options;
    this.#isClosing = true;
    if (!shutdownSendRetryAfter) this.#listener?.drain();
    await this.#dispatcher.drain(grace, grace > 0 ? shutdownWatchTerminationGracePeriod : 0);
    await this.#listener?.close(Math.min(grace, STREAM_CLOSE_GRACE));
  }
}
