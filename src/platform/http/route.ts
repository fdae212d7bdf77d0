// The connections to one server with one identity, and the choice of a protocol.
import type { Socket } from "node:net";
import { type Clock, realClock } from "../time/clock.ts";
import { type Destination, dial } from "./dial.ts";
import type { Hop } from "./request.ts";
import { SocketEngine } from "./socket-engine.ts";

export interface Http2Engine {
  /** Resolves with undefined, and has sent nothing, if the server lacks HTTP/2. */
  send(hop: Hop): Promise<Response | undefined>;
  /** Closes each connection once it is idle. */
  close(): void;
}

/** @param onHttp1 takes a tunnel through a proxy in which the server has not chosen HTTP/2 */
export type Http2EngineFactory = (
  destination: Destination,
  onHttp1: (socket: Socket) => void,
  clock: Clock,
) => Http2Engine;

export interface RouteOptions {
  /** False closes each connection after its response. */
  readonly keepAlive?: boolean;
  /** Uses HTTP/2 if a server with TLS has it. The engine is in rpc/transport/http2-engine.ts. */
  readonly http2?: Http2EngineFactory | undefined;
  /** Measures how long a connection has been silent. */
  readonly clock?: Clock | undefined;
  /** Sends each request in place of the engines. `connect` takes the protocols for ALPN. */
  send?(hop: Hop, connect: (protocols: readonly string[]) => Promise<Socket>): Promise<Response>;
}

/** Milliseconds that a request must have waited in vain before its route counts as silent. */
const MIN_UNANSWERED = 1000;

export class Route {
  readonly #origin: string;
  readonly #destination: Destination;
  readonly #options: RouteOptions;
  readonly #sockets: SocketEngine;
  readonly #http2: Http2Engine | undefined;
  readonly #clock: Clock;
  #responses = 0;
  #isSilent = false;

  constructor(destination: Destination, options: RouteOptions) {
    const { url, unix } = destination;
    this.#origin = url.origin;
    this.#destination = destination;
    this.#options = options;
    this.#clock = options.clock ?? realClock;
    this.#sockets = new SocketEngine(destination, options.keepAlive ?? true);
    if (url.protocol === "https:" && !unix)
      this.#http2 = options.http2?.(
        destination,
        (socket) => this.#sockets.adopt(socket),
        this.#clock,
      );
  }

  /**
   * Whether a caller has given up on a request, and no other was answered while it waited. Pings
   * take too long for a caller that renews a lease, and HTTP/1.1 has none.
   */
  get isSilent(): boolean {
    return this.#isSilent;
  }

  /** Requests share connections only if they have the same trust, identity and way to the server. */
  leadsTo(origin: string, { tls, unix, proxy }: Destination): boolean {
    const own = this.#destination;
    return (
      origin === this.#origin &&
      tls?.serverName === own.tls?.serverName &&
      tls?.rejectUnauthorized === own.tls?.rejectUnauthorized &&
      tls?.cert === own.tls?.cert &&
      tls?.key === own.tls?.key &&
      tls?.ca === own.tls?.ca &&
      unix === own.unix &&
      proxy?.url === own.proxy?.url
    );
  }

  /** The server gets the request at most once. */
  async send(hop: Hop): Promise<Response> {
    hop.signal?.throwIfAborted();
    if (this.#options.send)
      return await this.#options.send(hop, (alpn) => dial(this.#destination, hop.signal, alpn));
    const responses = this.#responses;
    const sentAt = this.#clock.elapsed();
    try {
      const inHttp2 = this.#http2 && (await this.#http2.send(hop));
      const response = inHttp2 ?? (await this.#sockets.send(hop));
      this.#responses++;
      return response;
    } catch (error) {
      const isUnanswered = hop.signal?.aborted && this.#clock.elapsed() - sentAt >= MIN_UNANSWERED;
      if (isUnanswered && responses === this.#responses) this.#isSilent = true;
      throw error;
    }
  }

  close(): void {
    this.#http2?.close();
    this.#sockets.close();
  }
}
