// The HTTP client's engine for HTTP/2. Requests share a connection until it has as many streams as
// the server allows. docs/internals/http.md has the design.
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { errorCode } from "../../platform/errors.ts";
import { type Destination, DIAL_TIMEOUT, dial, KEEPALIVE_DELAY } from "../../platform/http/dial.ts";
import { type Hop, IDLE_TIMEOUT } from "../../platform/http/request.ts";
import type { Http2Engine, Http2EngineFactory } from "../../platform/http/route.ts";
import { StaleConnection } from "../../platform/http/socket-engine.ts";
import { backoffDelay } from "../../platform/time/backoff.ts";
import { type Clock, realClock, wait } from "../../platform/time/clock.ts";
import { unlessAborted } from "../../platform/time/wait.ts";
import { keyPairError } from "../../platform/tls/key-pair.ts";
import { hostOf, urlPort } from "../../platform/url-port.ts";
import type { ConnectionOptions } from "../http2/options.ts";
import { type DialOptions, type Http2Client, LacksHttp2, dial as startHttp2 } from "./client.ts";
import { StreamError, sendOnStream } from "./http2-request.ts";
import type { Keepalive } from "./session.ts";

const MiB = 1024 * 1024;
/** The stream's window and the limit on headers are those of Go's client. */
const limits: ConnectionOptions = {
  streamWindow: 4 * MiB,
  connectionWindow: 64 * MiB,
  maxHeaderListSize: 10 * MiB,
};

/** As in client-go. The check's period adds up to 15 s, so a silent connection ends in 45 to 60 s. */
const keepalive: Keepalive = { interval: 30_000, timeout: 15_000, withoutStreams: true };

/** How often a request is sent again that the server has refused or left out of its GOAWAY. */
export const MAX_UNPROCESSED_RETRIES = 6;
const retryBackoff = { initial: 10, max: 1000, factor: 2 };

interface Pooled extends Http2Client {
  readonly idleTimer: ReturnType<typeof setTimeout>;
  hasResponded: boolean;
}

/** An attempt to connect, which is aborted once no request waits for it. */
interface Attempt {
  readonly done: Promise<void>;
  readonly abort: AbortController;
  waiting: number;
}

class Engine implements Http2Engine {
  readonly #destination: Destination;
  readonly #onHttp1: (socket: Socket) => void;
  readonly #clock: Clock;
  readonly #connections = new Set<Pooled>();
  #attempt: Attempt | undefined;
  #lacksHttp2 = false;
  #isClosed = false;

  constructor(destination: Destination, onHttp1: (socket: Socket) => void, clock: Clock) {
    this.#onHttp1 = onHttp1;
    this.#clock = clock;
    this.#destination = destination;
  }

  async send(hop: Hop): Promise<Response | undefined> {
    for (let retries = 0; ; retries++) {
      let pooled = this.#withFreeStream();
      for (; !pooled; pooled = this.#withFreeStream()) {
        if (this.#lacksHttp2) return undefined;
        await this.#connected(hop.signal);
      }
      const wasUsed = pooled.hasResponded;
      try {
        const sent = sendOnStream(pooled.connection, hop);
        pooled.socket.ref();
        const response = await sent;
        pooled.hasResponded = true;
        return response;
      } catch (cause) {
        if (!(cause instanceof StreamError)) throw cause;
        if (!cause.isUnprocessed)
          throw wasUsed && cause.code ? new StaleConnection("EOF", { cause }) : cause;
        if (retries === MAX_UNPROCESSED_RETRIES) throw cause;
      }
      await wait(realClock, backoffDelay(retryBackoff, retries), hop.signal ?? undefined);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const pooled of this.#connections) this.#closeIfIdle(pooled);
  }

  #withFreeStream(): Pooled | undefined {
    for (const pooled of this.#connections) if (pooled.connection.canOpen) return pooled;
    return undefined;
  }

  async #connected(signal: Hop["signal"]): Promise<void> {
    signal?.throwIfAborted();
    if (!this.#attempt) {
      const abort = new AbortController();
      const done = this.#connect(abort.signal).finally(() => {
        if (this.#attempt?.abort === abort) this.#attempt = undefined;
      });
      this.#attempt = { done, abort, waiting: 0 };
    }
    const attempt = this.#attempt;
    attempt.waiting++;
    try {
      await unlessAborted(attempt.done, signal);
    } finally {
      if (--attempt.waiting === 0 && this.#attempt === attempt) {
        this.#attempt = undefined;
        attempt.abort.abort();
      }
    }
  }

  async #connect(signal: AbortSignal): Promise<void> {
    let pooled: Pooled | undefined;
    const client = await this.#open({
      ...limits,
      signal,
      connectTimeout: DIAL_TIMEOUT,
      keepalive,
      clock: this.#clock,
      goingAway: () => queueMicrotask(() => pooled && this.#closeIfIdle(pooled)),
      streamEnded: (open) => open === 0 && pooled && this.#onIdle(pooled),
    });
    if (!client) {
      this.#lacksHttp2 = true;
      return;
    }
    if (!client.connection.canOpen) {
      client.close();
      throw Object.assign(new Error("the server accepts no requests"), { code: "ECONNRESET" });
    }
    const idleTimer = setTimeout(() => this.#closeIfIdle(pooled!), IDLE_TIMEOUT).unref();
    pooled = { ...client, idleTimer, hasResponded: false };
    client.socket.unref();
    this.#connections.add(pooled);
  }

  /** Resolves with undefined if the server lacks HTTP/2. */
  async #open(options: DialOptions): Promise<Http2Client | undefined> {
    const { url, proxy, tls = {} } = this.#destination;
    const address = { host: hostOf(url), port: urlPort(url) };
    // Only a tunnel needs node:tls, which costs a process 3 MiB.
    const tunnel =
      proxy && ((await dial(this.#destination, options.signal, ["h2", "http/1.1"])) as TLSSocket);
    if (tunnel && tunnel.alpnProtocol !== "h2") return void this.#onHttp1(tunnel);
    try {
      const client = await startHttp2(address, {
        ...options,
        tls: { ...tls, insecureSkipVerify: tls.rejectUnauthorized === false },
        negotiates: true,
        connect: tunnel && (async () => tunnel),
      });
      client.socket.setKeepAlive(true, KEEPALIVE_DELAY);
      return client;
    } catch (error) {
      tunnel?.destroy();
      if (error instanceof LacksHttp2) return undefined;
      throw keyPairError(tls) ?? withSocketCode(error as Error);
    }
  }

  #closeIfIdle(pooled: Pooled): void {
    if (pooled.connection.streams > 0) return;
    clearTimeout(pooled.idleTimer);
    this.#connections.delete(pooled);
    pooled.close();
  }

  #onIdle(pooled: Pooled): void {
    pooled.socket.unref();
    // The connection is still handling the stream's last frame.
    if (this.#isClosed) queueMicrotask(() => this.#closeIfIdle(pooled));
    else pooled.idleTimer.refresh();
  }
}

/** Gives a failed attempt the code that it has in HTTP/1.1. */
function withSocketCode(cause: Error): Error {
  const isTimeout = cause.name === "ConnectTimeout";
  if (!isTimeout && (errorCode(cause) || !cause.message.includes("closed"))) return cause;
  return Object.assign(new Error(cause.message, { cause }), {
    code: isTimeout ? "ETIMEDOUT" : "ECONNRESET",
  });
}

/** For the option `http2` of an HttpClient. */
export const http2Engine: Http2EngineFactory = (destination, onHttp1, clock) =>
  new Engine(destination, onHttp1, clock);
