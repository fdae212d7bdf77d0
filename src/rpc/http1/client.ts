// An HTTP/1.1 client connection (RFC 9112), free of I/O. It looks like an HTTP/2 connection with
// one stream at a time. After an upgrade, that stream's bodies carry the new protocol.
import type { Exchange } from "../model/exchange.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import { Output } from "../model/output.ts";
import type { StreamListener } from "../model/stream.ts";
import { BodyReader } from "./body.ts";
import { Input } from "./input.ts";
import { type HeaderCasing, restoreHeaderCase } from "./names.ts";
import { type RawBody, type RawExchange, type RawSocket, rawBody, writeIfLarge } from "./raw.ts";
import { readResponseHead } from "./response-head.ts";
import { INVALID_VALUE, NAME, TARGET } from "./syntax.ts";

export interface Http1ClientEvents {
  /** `output` has something to send. */
  wake(): void;
  /** A response is complete, and the connection can take another request. */
  idle(): void;
  /** The connection is unusable: close the socket immediately. Called once. */
  onClosed(): void;
  /** Pause or resume reading from the socket. */
  pause(paused: boolean): void;
  readonly raw?: RawSocket | undefined;
}

const MAX_HEAD = 256 * 1024;
const MAX_INTERIM_RESPONSES = 16;
const HIGH_WATER = 256 * 1024;
/**
 * Reading from the socket pauses when the listener has more than this many unconsumed response
 * bytes.
 */
const MAX_UNREAD = 256 * 1024;
const empty = new Uint8Array(0);

/**
 * A request in flight. Its methods do nothing once the response is complete or the connection is
 * closed.
 */
export class Http1Call implements Exchange, RawExchange {
  readonly listener: StreamListener;
  readonly #connection: Http1Client;
  headerCasing: HeaderCasing | undefined;
  isHead = false;
  /** How the request's body is sent; "none" once it is complete. */
  framing: "none" | "length" | "chunked" | "upgrade" | "tunnel" = "none";
  /** The remaining bytes of the request body, according to its Content-Length. */
  remainingBodyBytes = 0;
  /** Undefined until the response's head has come. */
  body: BodyReader | "close" | undefined;
  keepAlive = true;
  interimResponses = 0;
  unconsumedBytes = 0;
  needsDrain = false;

  constructor(connection: Http1Client, listener: StreamListener) {
    this.#connection = connection;
    this.listener = listener;
  }

  /** Trailers are dropped, as RFC 9112, section 7.1.2 allows. */
  sendHeaders(): void {
    this.end();
  }
  sendData(data: Uint8Array, end = false): boolean {
    return this.#connection.send(this, data, end);
  }
  end(): void {
    this.sendData(empty, true);
  }
  consume(bytes: number): void {
    this.#connection.consumed(this, bytes);
  }
  reset(): void {
    this.#connection.abort(this);
  }

  get rawInput(): RawBody | undefined {
    return this.#connection.rawInput(this);
  }
  get rawOutput(): RawBody | undefined {
    return this.#connection.rawOutput(this);
  }
  readRaw(count: number, unconsumed: number): void {
    this.#connection.readRaw(this, count, unconsumed);
  }
  wroteRaw(count: number, rest: Uint8Array): boolean {
    this.remainingBodyBytes -= count;
    this.sendData(rest);
    this.needsDrain = this.#connection.backlog > 0;
    return !this.needsDrain;
  }
  /** Frees the bytes received so far. No part that the listener got may be used again. */
  freeInput(): void {
    this.#connection.freeInput();
  }
}

export class Http1Client {
  readonly output = new Output();
  /** Close the socket after flushing `output`. */
  ended = false;
  readonly established = true;
  lastStreamId = 0;
  progress = 0;
  readonly #events: Http1ClientEvents;
  readonly #input = new Input();
  #call: Http1Call | undefined;
  #paused = false;
  #closed = false;

  constructor(events: Http1ClientEvents) {
    this.#events = events;
  }

  get streams(): number {
    return this.#call ? 1 : 0;
  }

  get backlog(): number {
    return this.output.length;
  }

  /**
   * Sends a request. With the field "upgrade", data beyond the Content-Length may be sent only
   * after a 101.
   * @param fields :method, :scheme, :path and :authority in this order, then the other fields
   * @throws {Error} before anything is sent, if the method, path or a header value has an invalid
   *   character such as CR or LF
   */
  request(
    fields: readonly string[],
    end: boolean,
    listener: StreamListener,
    headerCasing?: HeaderCasing,
  ): Exchange {
    const call = new Http1Call(this, listener);
    const method = fields[1]!;
    if (!NAME.test(method) || !TARGET.test(fields[5]!)) throw new Error("invalid method or path");
    let text = `${method} ${fields[5]} HTTP/1.1\r\nHost: ${fields[7]}\r\n`;
    let hasLength = false;
    for (let i = 8; i < fields.length; i += 2) {
      const name = fields[i]!;
      const value = fields[i + 1]!;
      if (INVALID_VALUE.test(value)) throw new Error(`invalid header ${name}`);
      if (name === "upgrade") {
        call.framing = "upgrade";
        text += "Connection: Upgrade\r\n";
      } else if (name === "content-length") {
        call.remainingBodyBytes = Number(value);
        hasLength = true;
      }
      if (name !== "te") text += `${restoreHeaderCase(name, headerCasing)}: ${value}\r\n`;
    }
    if (call.remainingBodyBytes > 0 && end)
      throw new Error("the request has a Content-Length but no body");
    if (!end && call.framing === "none") {
      call.framing = hasLength ? "length" : "chunked";
      if (call.framing === "chunked") text += "Transfer-Encoding: chunked\r\n";
    }
    call.isHead = method === "HEAD";
    this.#call = call;
    this.lastStreamId++;
    this.output.appendLatin1(`${text}\r\n`);
    this.#events.wake();
    return call;
  }

  send(call: Http1Call, data: Uint8Array, end: boolean): boolean {
    const { framing } = call;
    if (
      this.#call !== call ||
      framing === "none" ||
      (framing === "upgrade" && call.remainingBodyBytes === 0)
    )
      return true;
    if (framing === "length" || framing === "upgrade") {
      call.remainingBodyBytes -= data.length;
      if (call.remainingBodyBytes < 0 || (end && call.remainingBodyBytes > 0)) {
        this.#fail("the request body is not as long as its Content-Length");
        return true;
      }
    }
    if (data.length > 0) {
      if (framing === "chunked") this.output.appendLatin1(`${data.length.toString(16)}\r\n`);
      this.output.append(writeIfLarge(this.#events.raw, this, data));
      if (framing === "chunked") this.output.appendLatin1("\r\n");
    }
    if (end) {
      if (framing === "chunked") this.output.appendLatin1("0\r\n\r\n");
      if (framing === "tunnel") this.ended = true;
      call.framing = "none";
    }
    this.#events.wake();
    call.needsDrain = this.output.length >= HIGH_WATER;
    return !call.needsDrain;
  }

  consumed(call: Http1Call, bytes: number): void {
    call.unconsumedBytes -= bytes;
    if (this.#call === call && call.unconsumedBytes < MAX_UNREAD / 2) this.#pause(false);
  }

  rawInput(call: Http1Call): RawBody | undefined {
    if (this.#call !== call || call.unconsumedBytes > 0 || this.#input.length > 0) return undefined;
    return call.body === "close" ? undefined : rawBody(this.#events.raw, call.body?.remaining);
  }

  rawOutput(call: Http1Call): RawBody | undefined {
    if (this.#call !== call || call.framing !== "length" || this.backlog > 0) return undefined;
    return rawBody(this.#events.raw, call.remainingBodyBytes);
  }

  readRaw(call: Http1Call, count: number, unconsumed: number): void {
    if (this.#call !== call || !(call.body instanceof BodyReader)) return;
    call.body.skip(count);
    call.unconsumedBytes += unconsumed;
    if (unconsumed > 0) this.#pause(true);
  }

  freeInput(): void {
    if (this.#events.raw) this.#input.free();
  }

  abort(call: Http1Call): void {
    if (this.#call === call) this.#close();
  }

  markWritten(bytes: number): void {
    this.progress += bytes;
    this.output.markWritten(bytes);
    const call = this.#call;
    if (!call?.needsDrain || this.output.length > 0) return;
    call.needsDrain = false;
    call.listener.drain?.();
  }

  receive(chunk: Uint8Array): void {
    this.#input.push(chunk);
    try {
      while (this.#call && this.#step(this.#call)) {}
    } catch (error) {
      return this.#fail((error as Error).message);
    }
    // Close on unsolicited bytes, which would otherwise be parsed as the response to the next
    // request.
    if (!this.#call && this.#input.length > 0) this.#close();
  }

  inputEnded(): void {
    const call = this.#call;
    if (call?.body !== "close") return this.#fail("the server closed the connection");
    this.#close();
    call.listener.data(empty, true);
  }

  close(error: Http2Error): void {
    if (error.cause === undefined) this.inputEnded();
    else this.#fail(error);
  }

  /** Closes the connection once it is idle. */
  drain(): void {
    if (this.#call) this.#call.keepAlive = false;
    else this.#close();
  }

  /** Returns false when more bytes are needed. */
  #step(call: Http1Call): boolean {
    const input = this.#input;
    if (input.length === 0) return false;
    if (!call.body) return this.#readHead(call);
    const part = call.body === "close" ? input.take(input.length) : call.body.read(input);
    if (!part) return false;
    const done = call.body !== "close" && call.body.done;
    call.unconsumedBytes += part.length;
    if (done) this.#complete(call);
    else if (call.unconsumedBytes > MAX_UNREAD) this.#pause(true);
    call.listener.data(part, done);
    return !done;
  }

  #readHead(call: Http1Call): boolean {
    const text = this.#input.takeResponseHead();
    if ((text ?? this.#input).length > MAX_HEAD)
      throw new Error("the response's header is too large");
    if (text === undefined) return false;
    const { fields, headerCasing, status, keepAlive: keep, length } = readResponseHead(text);
    if (status === 101) {
      if (call.framing !== "upgrade") throw new Error("the server switched protocols unasked");
      call.framing = "tunnel";
    } else if (status < 200) {
      if (++call.interimResponses > MAX_INTERIM_RESPONSES)
        throw new Error("too many 1xx responses");
      return true;
    }
    const done =
      status !== 101 && (call.isHead || status === 204 || status === 304 || length === 0);
    call.keepAlive &&= keep;
    call.headerCasing = headerCasing;
    if (done) this.#complete(call);
    else call.body = status === 101 || length === "close" ? "close" : new BodyReader(length);
    call.listener.headers(fields, done);
    return !done;
  }

  #complete(call: Http1Call): void {
    this.#call = undefined;
    if (
      !call.keepAlive ||
      call.framing !== "none" ||
      this.#input.length > 0 ||
      this.output.length > 0
    )
      return this.#close();
    this.#pause(false);
    this.#events.idle();
  }

  #fail(reason: string | Http2Error): void {
    const call = this.#call;
    this.#close();
    call?.listener.failed({
      error: typeof reason === "string" ? new Http2Error(ErrorCode.CONNECT_ERROR, reason) : reason,
      unprocessed: false,
      connection: true,
    });
  }

  #close(): void {
    this.#call = undefined;
    if (this.#closed) return;
    this.#closed = this.ended = true;
    this.#events.onClosed();
  }

  #pause(paused: boolean): void {
    if (this.#paused === paused) return;
    this.#paused = paused;
    this.#events.pause(paused);
  }
}
