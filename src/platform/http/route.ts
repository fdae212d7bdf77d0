// The connections to one server with one identity, and the choice of an engine for each request.
import type { Socket } from "node:net";
import { isBun } from "../runtime/name.ts";
import { type Destination, dial } from "./dial.ts";
import { FetchEngine, isRefusal } from "./fetch-engine.ts";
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
) => Http2Engine;

export interface RouteOptions {
  /** False closes each connection after its response. */
  readonly keepAlive?: boolean;
  /** Uses HTTP/2 if a server with TLS has it. The engine is in rpc/transport/http2-engine.ts. */
  readonly http2?: Http2EngineFactory | undefined;
  /**
   * On Bun, also checks the certificates that a server sends beside a leaf which needs none of them,
   * as Go does. `fetch` hides those, so the first request does not use it.
   */
  readonly checksExtraCertificates?: boolean;
  /** Sends each request in place of the engines. `connect` takes the protocols for ALPN. */
  send?(hop: Hop, connect: (protocols: readonly string[]) => Promise<Socket>): Promise<Response>;
}

/** Milliseconds for which `fetch` is not tried with a valid server that BoringSSL has refused. */
const AVOID_TIME = 600_000;

export class Route {
  readonly #origin: string;
  readonly #destination: Destination;
  readonly #options: RouteOptions;
  readonly #sockets: SocketEngine;
  readonly #http2: Http2Engine | undefined;
  /** It takes less CPU time than the sockets, but has a CONNECT client of its own, and only Bun has it. */
  readonly #fetch: FetchEngine | undefined;
  /** By performance.now(). */
  #avoidsFetchUntil = 0;
  /** Until one has had a response: a socket is already open, or must show the whole chain. */
  #needsSocket: boolean;

  constructor(destination: Destination, options: RouteOptions) {
    const { url, proxy, unix } = destination;
    this.#origin = url.origin;
    this.#destination = destination;
    this.#options = options;
    this.#sockets = new SocketEngine(destination, options.keepAlive ?? true);
    if (url.protocol === "https:" && !unix)
      this.#http2 = options.http2?.(destination, (socket) => {
        this.#sockets.adopt(socket);
        this.#needsSocket = true;
      });
    if (isBun && !proxy && !options.send) this.#fetch = new FetchEngine(destination, options);
    this.#needsSocket = options.checksExtraCertificates === true && url.protocol === "https:";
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
    const inHttp2 = this.#http2 && (await this.#http2.send(hop));
    if (inHttp2) return inHttp2;
    const prefersFetch = !this.#needsSocket && performance.now() >= this.#avoidsFetchUntil;
    if (!prefersFetch || !this.#fetch?.canSend(hop)) return await this.#sendOnSocket(hop);
    try {
      return await this.#fetch.send(hop);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      // The handshake failed, so no byte was sent. On a socket, the verifier sees the whole chain.
      const response = await this.#sendOnSocket(hop);
      // If our check refused, it only lacked the intermediates, which are known now.
      const isOurs = (error as Error).message.startsWith("tls: ");
      if (!isOurs) this.#avoidsFetchUntil = performance.now() + AVOID_TIME;
      return response;
    }
  }

  close(): void {
    this.#http2?.close();
    this.#fetch?.close();
    this.#sockets.close();
  }

  async #sendOnSocket(hop: Hop): Promise<Response> {
    const response = await this.#sockets.send(hop);
    this.#needsSocket = false;
    return response;
  }
}
