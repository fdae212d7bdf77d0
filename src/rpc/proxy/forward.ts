// The reverse proxy: streams one request to a server and its response back, with backpressure. It
// buffers only a small request body, for retries.
import { Http1Call } from "../http1/client.ts";
import { Http1Exchange } from "../http1/exchange.ts";
import type { Exchange } from "../model/exchange.ts";
import { fieldValue } from "../model/fields.ts";
import { ErrorCode } from "../model/http2-errors.ts";
import { Stream, type StreamFailure, type StreamListener } from "../model/stream.ts";
import type { Borrower, ClientConnection, Origin } from "./origin.ts";
import type { ProxyRequest } from "./request.ts";
import { spliceBody } from "./splice-body.ts";

export interface RetryPolicy {
  /** Retries after the first attempt. */
  readonly attempts: number;
  /** Statuses that count as a failure. */
  readonly codes: readonly number[];
  /** Milliseconds before each retry. */
  readonly backoff: number;
}

/** Durations are in milliseconds; 0 or absent is no limit. */
export interface ForwardPolicy {
  /** The timeout of the whole exchange. */
  readonly timeout?: number | undefined;
  /** The timeout of each attempt. */
  readonly attemptTimeout?: number | undefined;
  /**
   * Idle timeouts: `read` while the proxy waits for response data, and `send` while the server
   * accepts no more request data.
   */
  readonly idle?:
    | { readonly read?: number | undefined; readonly send?: number | undefined }
    | undefined;
  /** The size limit of the request body, in bytes. */
  readonly maxBody?: number | undefined;
  /**
   * Enables retries for any request. Without this policy, only safe retries are made: the server
   * has not processed the request, or the method is idempotent and the connection broke before the
   * response.
   */
  readonly retry?: RetryPolicy | undefined;
}

export type FailureStatus = 408 | 413 | 502 | 503 | 504;

/** Chooses the server for a request, and receives the outcome. */
export interface Destination {
  readonly request: ProxyRequest;
  readonly http2: boolean;
  readonly policy: ForwardPolicy;
  /** Milliseconds that the client may pause in the request's body; 0 is no limit. */
  readonly bodyTimeout: number;
  /** Others get the request's body too, so all of it must pass through the listener. */
  readonly isBodyShared?: boolean;
  /** Returns the server for an attempt, if any. `failed` is the server of the previous attempt. */
  pickOrigin(failed: Origin | undefined): Origin | undefined;
  /** Called for each failed connection, even if it is retried or the client has left meanwhile. */
  onConnectFailed?(origin: Origin, error: Error): void;
  /** The server has failed in the middle of its response. `onComplete` follows. */
  onResponseFailed?(error: Error): void;
  /** Rewrites the server's response headers. */
  rewriteResponseHeaders(fields: readonly string[]): readonly string[];
  /**
   * Called instead of `rewriteResponseHeaders` and `onComplete` if there is no response to forward.
   * It must send an error response.
   */
  fail(status: FailureStatus, error: Error): void;
  /**
   * The exchange has ended after `bytes` of the response's body; with `error`, it was cut off by
   * either side.
   */
  onComplete(bytes: number, error?: Error): void;
}

const SAFE_RETRIES = 3;
/** A request with a larger body cannot be retried once sending has started. */
const MAX_REPLAY = 64 * 1024;
const idempotent = new Set(["GET", "HEAD", "OPTIONS", "TRACE", "PUT", "DELETE"]);

/** The server side of one attempt. Its events are ignored once it is abandoned. */
class Attempt implements Borrower, StreamListener {
  forward: Forward | undefined;
  readonly origin: Origin;
  server: Exchange | undefined;
  timer: Timer | undefined;
  readonly #destination: Destination;

  constructor(forward: Forward, origin: Origin, destination: Destination) {
    this.#destination = destination;
    this.forward = forward;
    this.origin = origin;
  }

  connected(connection: ClientConnection): boolean {
    return this.forward?.send(this, connection) ?? false;
  }
  connectFailed(error: Error): void {
    this.#destination.onConnectFailed?.(this.origin, error);
    this.forward?.attemptFailed(502, error, true);
  }
  headers(fields: readonly string[], end: boolean): void {
    this.forward?.responseHeaders(fields, end);
  }
  data(data: Uint8Array, end: boolean): void {
    this.forward?.responseData(data, end);
  }
  drain(): void {
    this.forward?.serverDrained();
  }
  failed({ error, unprocessed }: StreamFailure): void {
    this.forward?.attemptFailed(502, error, unprocessed);
  }

  abandon(): void {
    this.forward = undefined;
    if (this.timer) clearTimeout(this.timer);
    this.server?.reset(ErrorCode.CANCEL);
  }
}

/**
 * Starts to forward a request.
 * @param end the request has no body
 * @returns the listener for the client's request body, trailers and errors
 */
export function forward(client: Exchange, end: boolean, destination: Destination): StreamListener {
  return new Forward(client, end, destination);
}

class Forward implements StreamListener {
  readonly #client: Exchange;
  readonly #destination: Destination;
  #attempt: Attempt | undefined;
  #retries = 0;
  /**
   * The buffered request body, to send again on a retry. Undefined once a retry is no longer
   * possible.
   */
  #replay: Uint8Array[] | undefined = [];
  #replayBytes = 0;
  #requestEnded: boolean;
  #trailers: readonly string[] | undefined;
  /**
   * Request bytes that the server has not accepted yet, and response bytes that the client has not
   * accepted yet.
   */
  #requestPending = 0;
  #responsePending = 0;
  #responded = false;
  #sent = 0;
  #finished = false;
  #deadline: Timer | undefined;
  #bodyTimer: Timer | undefined;
  #idleTimer: Timer | undefined;

  constructor(client: Exchange, end: boolean, destination: Destination) {
    this.#client = client;
    this.#destination = destination;
    this.#requestEnded = end;
    const { policy, bodyTimeout } = destination;
    if (policy.timeout)
      this.#deadline = setTimeout(
        () => this.#fail(504, new Error("request timeout")),
        policy.timeout,
      );
    if (!end && bodyTimeout) this.#bodyTimer = setTimeout(() => this.#bodyStalled(), bodyTimeout);
    this.#startAttempt(undefined);
  }

  // The methods below handle the client's events.

  data(data: Uint8Array, end: boolean): void {
    if (this.#finished) return;
    this.#requestPending += data.length;
    if (end) this.#endRequest();
    else this.#bodyTimer?.refresh();
    const server = this.#attempt?.server;
    this.#replayBytes += data.length;
    const { maxBody } = this.#destination.policy;
    if (maxBody && this.#replayBytes > maxBody && !this.#isUpgrade)
      return this.#fail(413, new Error("the request body is too large"));
    if (server && this.#replayBytes > MAX_REPLAY) this.#replay = undefined;
    this.#replay?.push(data);
    if (server?.sendData(data, end)) this.serverDrained();
    else this.#resetIdleTimer();
  }

  headers(trailers: readonly string[]): void {
    this.#trailers = trailers;
    this.#endRequest();
    this.#attempt?.server?.sendHeaders(trailers, true);
    this.#resetIdleTimer();
  }

  drain(): void {
    const bytes = this.#responsePending;
    this.#responsePending = 0;
    this.#attempt?.server?.consume(bytes);
    this.#spliceResponse();
    this.#resetIdleTimer();
  }

  #spliceResponse(): void {
    const client = this.#client;
    const server = this.#attempt?.server;
    if (!(client instanceof Http1Exchange && server instanceof Http1Call)) return;
    const spliced = spliceBody(server, client);
    if (!spliced) return;
    this.#sent += spliced.bytes;
    this.#responsePending = spliced.pending;
  }

  #spliceRequest(): void {
    const client = this.#client;
    const server = this.#attempt?.server;
    if (this.#replay || this.#destination.isBodyShared) return;
    if (!(client instanceof Http1Exchange && server instanceof Http1Call)) return;
    client.freeInput();
    const { maxBody } = this.#destination.policy;
    if (maxBody && this.#replayBytes + (client.rawInput?.length ?? 0) > maxBody) return;
    const spliced = spliceBody(client, server);
    if (!spliced) return;
    this.#replayBytes += spliced.bytes;
    this.#requestPending = spliced.pending;
  }

  failed({ error }: StreamFailure): void {
    if (this.#finish()) this.#destination.onComplete(this.#sent, error);
  }

  #endRequest(): void {
    this.#requestEnded = true;
    clearTimeout(this.#bodyTimer);
  }

  #bodyStalled(): void {
    // The client is not at fault if the server is applying backpressure or has started to respond.
    if (this.#requestPending > 0 || this.#responded) this.#bodyTimer?.refresh();
    else this.#fail(408, new Error("timeout while reading the request body"));
  }

  get #isUpgrade(): boolean {
    return fieldValue(this.#destination.request.headers, "upgrade") !== undefined;
  }

  // The methods below handle the server's events.

  /**
   * Restarts the idle timeout. It runs only while the server, not the client, holds up the
   * exchange.
   */
  #resetIdleTimer(): void {
    const { idle } = this.#destination.policy;
    if (!idle) return;
    clearTimeout(this.#idleTimer);
    if (!this.#attempt?.server || this.#responsePending > 0) return;
    const isServersTurn = this.#requestEnded || this.#responded || this.#isUpgrade;
    const timeout = this.#requestPending > 0 ? idle.send : isServersTurn && idle.read;
    if (timeout)
      this.#idleTimer = setTimeout(
        () => this.#fail(504, new Error("the backend was idle for too long")),
        timeout,
      );
  }

  #startAttempt(failed: Origin | undefined, cause?: Error): void {
    if (this.#finished) return;
    const destination = this.#destination;
    const origin = destination.pickOrigin(failed);
    if (!origin) return this.#fail(503, cause ?? new Error("no ready endpoints"));
    const attempt = new Attempt(this, origin, destination);
    this.#attempt = attempt;
    const { attemptTimeout } = destination.policy;
    if (attemptTimeout)
      attempt.timer = setTimeout(
        () => this.attemptFailed(504, new Error("backend request timeout"), false),
        attemptTimeout,
      );
    origin.borrow(destination.http2, attempt);
  }

  send(attempt: Attempt, connection: ClientConnection): boolean {
    const { method, path, authority, headers } = this.#destination.request;
    const { scheme, address } = attempt.origin;
    const fields = [
      ":method",
      method,
      ":scheme",
      scheme,
      ":path",
      path,
      ":authority",
      authority || address,
    ].concat(headers);
    const body = this.#replay!;
    const isEmpty = this.#requestEnded && body.length === 0 && !this.#trailers;
    try {
      attempt.server = connection.request(fields, isEmpty, attempt, this.#client.headerCasing);
    } catch (error) {
      this.#fail(502, error as Error);
      return false;
    }
    this.#resetIdleTimer();
    if (isEmpty) return true;
    const { server } = attempt;
    if (this.#replayBytes > MAX_REPLAY) this.#replay = undefined;
    let writable = true;
    for (const part of body) writable = server.sendData(part);
    if (this.#trailers) server.sendHeaders(this.#trailers, true);
    else if (this.#requestEnded) server.end();
    if (writable) this.serverDrained();
    return true;
  }

  serverDrained(): void {
    const bytes = this.#requestPending;
    this.#requestPending = 0;
    if (!this.#requestEnded) this.#bodyTimer?.refresh();
    this.#client.consume(bytes);
    this.#spliceRequest();
    this.#resetIdleTimer();
  }

  attemptFailed(status: 502 | 504, error: Error, unprocessed: boolean): void {
    const { policy, request } = this.#destination;
    const isSafe = unprocessed || (status === 502 && idempotent.has(request.method));
    if (!((policy.retry || isSafe) && this.#retry(error))) this.#fail(status, error);
  }

  /** Returns false if the request cannot be sent again. */
  #retry(cause?: Error): boolean {
    const { retry } = this.#destination.policy;
    if (!this.#replay || this.#retries >= (retry?.attempts ?? SAFE_RETRIES)) return false;
    this.#retries++;
    const failed = this.#attempt!;
    this.#attempt = undefined;
    failed.abandon();
    this.#resetIdleTimer();
    if (retry?.backoff) setTimeout(() => this.#startAttempt(failed.origin, cause), retry.backoff);
    else this.#startAttempt(failed.origin, cause);
    return true;
  }

  responseHeaders(fields: readonly string[], end: boolean): void {
    const client = this.#client;
    if (this.#responded) {
      // Trailers. HTTP/1.1 may drop them (RFC 9112, section 7.1.2).
      if (client instanceof Stream) client.sendHeaders(fields, true);
      else client.end();
    } else {
      if (this.#destination.policy.retry?.codes.includes(Number(fields[1])) && this.#retry())
        return;
      this.#responded = true;
      this.#replay = undefined;
      client.sendHeaders(
        this.#destination.rewriteResponseHeaders(fields),
        end,
        this.#attempt?.server?.headerCasing,
      );
      this.#resetIdleTimer();
    }
    if (end && this.#finish()) this.#destination.onComplete(this.#sent);
  }

  responseData(data: Uint8Array, end: boolean): void {
    this.#sent += data.length;
    this.#responsePending += data.length;
    const client = this.#client;
    const server = this.#attempt?.server;
    const writable = client.sendData(data, end);
    // Unlike some other exchanges, this one keeps no data that it has accepted.
    if (writable && client instanceof Http1Exchange && server instanceof Http1Call)
      server.freeInput();
    if (end && this.#finish()) this.#destination.onComplete(this.#sent);
    else if (writable) this.drain();
    else this.#resetIdleTimer();
  }

  #fail(status: FailureStatus, error: Error): void {
    if (!this.#finish()) return;
    if (!this.#responded) return this.#destination.fail(status, error);
    // The client must not take a truncated body for a complete one.
    this.#client.reset(ErrorCode.INTERNAL_ERROR);
    if (status === 502) this.#destination.onResponseFailed?.(error);
    this.#destination.onComplete(this.#sent, error);
  }

  /** Returns false if the exchange had already finished. */
  #finish(): boolean {
    if (this.#finished) return false;
    this.#finished = true;
    if (this.#deadline) clearTimeout(this.#deadline);
    if (this.#bodyTimer) clearTimeout(this.#bodyTimer);
    if (this.#idleTimer) clearTimeout(this.#idleTimer);
    this.#attempt?.abandon();
    this.#attempt = this.#replay = undefined;
    return true;
  }
}
