// The reverse proxy with a promise and stream interface, for the API server's handlers. Each
// request uses a new connection.

import type { Duplex } from "node:stream";
import { urlPort } from "../../platform/url-port.ts";
import type { Exchange } from "../model/exchange.ts";
import { withoutFields } from "../model/fields.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import type { StreamListener } from "../model/stream.ts";
import type { TlsClientOptions } from "../model/types.ts";
import type { Connect } from "../transport/client.ts";
import { type Destination, type ForwardPolicy, forward } from "./forward.ts";
import { Origin } from "./origin.ts";
import { UpgradeExchange } from "./upgrade.ts";

export interface RelayRequest {
  /** "https://10.0.0.5:8443". */
  readonly origin: string;
  /** For an origin with https. */
  readonly tls?: TlsClientOptions | undefined;
  readonly connect?: Connect | undefined;
  /** The Host header; defaults to the host and port of `origin`. */
  readonly authority?: string;
  readonly method: string;
  /** The path, including the query. */
  readonly path: string;
  /** Without hop-by-hop headers. Content-Length and Upgrade must be in lower case. */
  readonly headers: readonly (readonly [name: string, value: string])[];
}

export interface RelayResponse {
  readonly status: number;
  /** Alternating lower-case names and values. */
  readonly headers: readonly string[];
  /** Read it to its end, or cancel it. */
  readonly body: ReadableStream<Uint8Array>;
}

/** The maximum bytes of a request or response body to buffer before applying backpressure. */
const WINDOW = 256 * 1024;
const noRetry: ForwardPolicy = { retry: { attempts: 0, codes: [], backoff: 0 } };
const emptyBytes = new Uint8Array(0);

function destinationOf({
  origin,
  tls,
  connect,
  authority,
  method,
  path,
  headers,
}: RelayRequest): Omit<Destination, "fail" | "onComplete"> {
  const { protocol, hostname, host } = new URL(origin);
  const secure = protocol === "https:";
  const server = new Origin(hostname.replace(/^\[|\]$/g, ""), urlPort(origin), {
    tls: secure ? (tls ?? {}) : undefined,
    connect,
  });
  const request = { method, path, authority: authority ?? host, headers: headers.flat() };
  return {
    request,
    http2: false,
    policy: noRetry,
    bodyTimeout: 0,
    pickOrigin: () => server,
    rewriteResponseHeaders: (fields) => fields,
  };
}

/** Adapts streams to the Exchange that `forward` expects of a client. */
class StreamExchange implements Exchange {
  readonly response = Promise.withResolvers<RelayResponse>();
  readonly #listener: StreamListener;
  readonly #body: ReadableStream<Uint8Array>;
  #controller!: ReadableStreamDefaultController<Uint8Array>;
  #unsent = 0;
  #wake: (() => void) | undefined;
  #finished = false;

  constructor(
    request: RelayRequest,
    body: AsyncIterable<Uint8Array> | undefined,
    signal: AbortSignal,
  ) {
    const abort = () => this.#abort(signal.reason);
    const done = (error?: Error) => {
      this.#finished = true;
      this.#wake?.();
      signal.removeEventListener("abort", abort);
      if (!error) return;
      this.response.reject(signal.aborted ? signal.reason : error);
      this.#controller.error(error);
    };
    signal.addEventListener("abort", abort, { once: true });
    this.#body = new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          this.#controller = controller;
        },
        pull: () => this.#listener.drain?.(),
        cancel: (reason) => this.#abort(reason),
      },
      { highWaterMark: WINDOW, size: (chunk) => chunk?.length ?? 0 },
    );
    this.#listener = forward(this, !body, {
      ...destinationOf(request),
      fail: (_, error) => done(error),
      onComplete: (_, error) => done(error),
    });
    if (body) this.#send(body).catch((error: unknown) => this.#abort(error));
  }

  async #send(body: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const chunk of body) {
      this.#unsent += chunk.length;
      this.#listener.data(chunk, false);
      while (this.#unsent > WINDOW && !this.#finished)
        await new Promise<void>((resolve) => (this.#wake = resolve));
      if (this.#finished) return;
    }
    this.#listener.data(emptyBytes, true);
  }

  #abort(cause: unknown): void {
    this.#listener.failed({
      error: new Http2Error(ErrorCode.CANCEL, "the request was canceled", { cause }),
      unprocessed: false,
      connection: false,
    });
  }

  sendHeaders(fields: readonly string[], end = false): void {
    this.response.resolve({
      status: Number(fields[1]),
      headers: fields.slice(2),
      body: this.#body,
    });
    if (end) this.end();
  }

  sendData(data: Uint8Array, end = false): boolean {
    if (data.length > 0) this.#controller.enqueue(data);
    if (end) this.end();
    return (this.#controller.desiredSize ?? 0) > 0;
  }

  end(): void {
    this.#controller.close();
  }

  consume(bytes: number): void {
    this.#unsent -= bytes;
    this.#wake?.();
  }

  /** Does nothing, because `onComplete` is called next with the error. */
  reset(): void {}
}

/**
 * Resolves when the response headers arrive. Rejects with the signal's reason or the connection's
 * error.
 */
export async function relay(
  request: RelayRequest,
  body: AsyncIterable<Uint8Array> | undefined,
  signal: AbortSignal,
): Promise<RelayResponse> {
  signal.throwIfAborted();
  return new StreamExchange(request, body, signal).response.promise;
}

/**
 * Proxies an upgrade request and, after a 101, the upgraded connection. Resolves when either side
 * closes. If it rejects, nothing was written to the socket.
 */
export function relayUpgrade(
  request: RelayRequest,
  { socket, head }: { socket: Duplex; head: Uint8Array },
): Promise<void> {
  return new Promise((resolve, reject) => {
    // Remove the Location header: a client that followed a redirect would send its credentials to
    // the redirect target (CVE-2022-3172).
    const rewriteResponseHeaders = (fields: readonly string[]) =>
      withoutFields(fields, (name) => name === "location");
    const exchange = new UpgradeExchange(socket, head);
    const listener = forward(exchange, false, {
      ...destinationOf(request),
      rewriteResponseHeaders,
      fail: (_, error) => reject(error),
      onComplete: () => resolve(),
    });
    exchange.start(listener);
  });
}
