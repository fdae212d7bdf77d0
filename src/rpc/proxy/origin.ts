// The pooled connections of a reverse proxy to one server.
import type { OpenTcp } from "../../platform/runtime/verified-socket.ts";
import type { Http1Client } from "../http1/client.ts";
import type { HeaderCasing } from "../http1/names.ts";
import type { Exchange } from "../model/exchange.ts";
import type { StreamListener } from "../model/stream.ts";
import type { TlsClientOptions } from "../model/types.ts";
import { type Connect, dial, type Http2Client } from "../transport/client.ts";
import { dialHttp1 } from "../transport/http1-client.ts";

export interface OriginOptions {
  readonly tls?: TlsClientOptions | undefined;
  /** For HTTP/1.1. */
  readonly connect?: Connect | undefined;
  readonly openTcp?: OpenTcp | undefined;
  /** Milliseconds. Default 30 000. */
  readonly connectTimeout?: number;
  /** The maximum number of idle HTTP/1.1 connections. Default 0. */
  readonly maxIdle?: number;
  /**
   * Replaces the DNS lookup for each new connection. `failures` counts failed connection attempts,
   * for rotating through addresses.
   */
  readonly resolve?: ((failures: number) => Promise<string>) | undefined;
}

/** An HTTP/1.1 or HTTP/2 connection that can take a request now. */
export interface ClientConnection {
  request(
    fields: readonly string[],
    end: boolean,
    listener: StreamListener,
    headerCasing?: HeaderCasing,
  ): Exchange;
}

export interface Borrower {
  /** Returns false if the borrower no longer needs the connection. */
  connected(connection: ClientConnection): boolean;
  connectFailed(error: Error): void;
}

/**
 * An idle connection is closed after one to two times this many milliseconds. Some servers close
 * theirs after 2 s, and a request that races with that close cannot always be retried.
 */
const IDLE_TIMEOUT = 900;
/** Detects a dead HTTP/2 server without violating grpc-go's ping policy. */
const keepalive = { interval: 300_000, timeout: 20_000 };

export class Origin {
  readonly host: string;
  readonly port: number;
  /** "10.0.0.5:8080" or "[fd00::5]:8080". */
  readonly address: string;
  readonly scheme: "http" | "https";
  /** When a connection attempt last failed, by performance.now(); undefined after a success. */
  failedAt: number | undefined;
  readonly #options: OriginOptions;
  /** The idle HTTP/1.1 connections, with the most recently used last. */
  readonly #idle: Http1Client[] = [];
  /** How many connections at the start of #idle have been unused since the last sweep. */
  #unused = 0;
  #sweeper: Timer | undefined;
  #http2: Http2Client[] = [];
  /**
   * The borrowers that wait for the HTTP/2 connection being dialed. Undefined if no dial is in
   * progress.
   */
  #waiting: Borrower[] | undefined;
  #draining = false;
  #failures = 0;

  constructor(host: string, port: number, options: OriginOptions = {}) {
    this.host = host;
    this.port = port;
    this.address = `${host.includes(":") ? `[${host}]` : host}:${port}`;
    this.scheme = options.tls ? "https" : "http";
    this.#options = options;
  }

  /** Calls the borrower exactly once, synchronously if a connection is free. */
  borrow(http2: boolean, borrower: Borrower): void {
    if (http2) return this.#borrowHttp2(borrower);
    const idle = this.#idle.pop();
    if (idle) {
      this.#unused = Math.min(this.#unused, this.#idle.length);
      return this.#lend(idle, borrower);
    }
    const { tls, openTcp, connectTimeout = 30_000 } = this.#options;
    this.#connect((host) =>
      dialHttp1(host, this.port, {
        tls,
        connect: this.#options.connect,
        openTcp,
        connectTimeout,
        onIdle: this.#release,
        onClosed: this.#removeIdle,
      }),
    ).then(
      (connection) => {
        this.failedAt = undefined;
        if (connection.ended) borrower.connectFailed(new Error("the server closed the connection"));
        else this.#lend(connection, borrower);
      },
      (error: Error) => this.#onDialFailed([borrower], error),
    );
  }

  /** Closes the idle connections, and busy connections when their requests have ended. */
  drain(): void {
    this.#draining = true;
    for (const connection of this.#idle.splice(0)) connection.drain();
    for (const { connection } of this.#http2.splice(0)) connection.drain();
  }

  #connect<T>(open: (host: string) => Promise<T>): Promise<T> {
    return this.#options.resolve?.(this.#failures).then(open) ?? open(this.host);
  }

  #lend(connection: Http1Client, borrower: Borrower): void {
    if (!borrower.connected(connection)) this.#release(connection);
  }

  #onDialFailed(borrowers: readonly Borrower[], error: NodeJS.ErrnoException): void {
    this.failedAt = performance.now();
    this.#failures++;
    const reason =
      error.code === "ECONNREFUSED"
        ? "connection refused"
        : error.code === "EHOSTUNREACH"
          ? "no route to host"
          : error.message;
    for (const borrower of borrowers)
      borrower.connectFailed(new Error(`dial tcp ${this.address}: ${reason}`, { cause: error }));
  }

  readonly #release = (connection: Http1Client): void => {
    if (this.#draining || this.#idle.length >= (this.#options.maxIdle ?? 0))
      return connection.drain();
    this.#idle.push(connection);
    if (this.#sweeper) return;
    this.#sweeper = setInterval(() => this.#sweep(), IDLE_TIMEOUT);
    this.#sweeper.unref();
  };

  readonly #removeIdle = (connection: Http1Client): void => {
    const at = this.#idle.indexOf(connection);
    if (at < 0) return;
    this.#idle.splice(at, 1);
    if (at < this.#unused) this.#unused--;
  };

  #sweep(): void {
    for (const connection of this.#idle.splice(0, this.#unused)) connection.drain();
    this.#unused = this.#idle.length;
    if (this.#unused > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  #borrowHttp2(borrower: Borrower): void {
    for (const { connection } of this.#http2)
      if (connection.canOpen) return void borrower.connected(connection);
    if (this.#waiting) return void this.#waiting.push(borrower);
    const waiting = [borrower];
    this.#waiting = waiting;
    const { tls, openTcp, connectTimeout = 30_000 } = this.#options;
    this.#connect((host) =>
      dial({ host, port: this.port }, { ...(tls && { tls }), openTcp, connectTimeout, keepalive }),
    ).then(
      (client) => {
        this.#waiting = this.failedAt = undefined;
        if (!client.connection.canOpen) return this.#onStreamsRefused(client, waiting);
        this.#http2 = [
          ...this.#http2.filter(({ connection }) => !connection.ended && !connection.draining),
          client,
        ];
        for (const next of waiting) this.#borrowHttp2(next);
        if (this.#draining) this.drain();
      },
      (error: Error) => {
        this.#waiting = undefined;
        this.#onDialFailed(waiting, error);
      },
    );
  }

  #onStreamsRefused(client: Http2Client, waiting: readonly Borrower[]): void {
    client.close();
    this.#onDialFailed(waiting, new Error("the server accepts no streams"));
  }
}
