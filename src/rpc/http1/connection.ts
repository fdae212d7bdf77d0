// An HTTP/1.1 server connection (RFC 9112), free of I/O. It handles one request at a time, with
// backpressure in both directions.
import type { Exchange } from "../model/exchange.ts";
import { withoutFields } from "../model/fields.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import { Output } from "../model/output.ts";
import type { StreamListener } from "../model/stream.ts";
import { BodyReader } from "./body.ts";
import { Http1Error } from "./error.ts";
import { type ExchangeOwner, Http1Exchange, reasonPhrases } from "./exchange.ts";
import { type Head, readHead } from "./head.ts";
import { Input } from "./input.ts";
import type { HeaderCasing } from "./names.ts";
import { type RawBody, type RawSocket, rawBody, writeIfLarge } from "./raw.ts";

export interface Http1Events {
  /** `output` has something to send, or the connection has ended. */
  wake(): void;
  /** A request has arrived. Its fields begin with :method, :scheme, :path and :authority. */
  request(exchange: Exchange, fields: string[], end: boolean): StreamListener | undefined;
  /**
   * An upgrade request has arrived. Return true to take over the socket. `rest` is the input after
   * the head, and `unsent` is output that must be written first.
   */
  upgrade?(
    fields: string[],
    rest: Uint8Array,
    unsent: Uint8Array,
    headerCasing: HeaderCasing,
  ): boolean;
  /** Pause or resume reading from the socket. */
  pause?(paused: boolean): void;
  readonly raw?: RawSocket | undefined;
}

export interface Http1Options {
  /** The maximum size of the request line and headers, in bytes. Default 64 KiB. */
  maxHead?: number;
  /**
   * Proxy mode: the fields that a request's Connection header lists are removed, names and upgrade
   * protocols keep their case, and an upgrade request may have a body.
   */
  proxy?: boolean;
}

const MAX_EMPTY_LINES = 4;
/** The maximum bytes to read ahead while a response is incomplete. */
const MAX_PIPELINED = 256 * 1024;
const HIGH_WATER = 256 * 1024;
/** The maximum bytes of a body that the handler has not consumed. */
const MAX_UNREAD = 256 * 1024;
/** An unwanted body is discarded up to this size, so that the connection can be reused. */
const MAX_DISCARD = 256 * 1024;
const empty = new Uint8Array(0);

export class Http1Connection implements ExchangeOwner {
  readonly output = new Output();
  ended = false;
  needsReset = false;
  /** No further requests are accepted. */
  draining = false;
  established = false;
  progress = 0;
  lastStreamId = 0;
  readonly proxy: boolean;
  readonly #events: Http1Events;
  readonly #scheme: string;
  readonly #maxHead: number;
  readonly #input = new Input();
  #exchange: Http1Exchange | undefined;
  #body: BodyReader | undefined;
  #unread = 0;
  /** The input's buffer has this request's head, and so perhaps the body of an earlier request. */
  #inputHasHead = false;
  #paused = false;
  /** The client has half-closed the connection. */
  #inputEnded = false;
  /** Data that does not fit in `output` yet. The first item starts at #queueOffset. */
  readonly #queue: Uint8Array[] = [];
  #queueOffset = 0;
  #queued = 0;

  constructor(
    events: Http1Events,
    scheme: string,
    { maxHead = 64 * 1024, proxy = false }: Http1Options = {},
  ) {
    this.#events = events;
    this.#scheme = scheme;
    this.#maxHead = maxHead;
    this.proxy = proxy;
  }

  receive(chunk: Uint8Array): void {
    if (this.ended) return;
    if (chunk.length > 0) {
      if (this.#input.length === 0) this.#inputHasHead = false;
      this.#input.push(chunk);
    }
    try {
      while (!this.ended && this.#step()) {}
    } catch (error) {
      this.#rejectRequest(
        error instanceof Http1Error ? error : new Http1Error(500, "internal error"),
      );
    }
    if (this.#inputEnded && !this.ended && !this.#busy) this.finish();
  }

  /**
   * Handles a half-close. Received requests are still answered, but a response of unknown length is
   * aborted.
   */
  inputEnded(): void {
    if (this.ended) return;
    this.#inputEnded = true;
    if (this.#exchange && (this.#body || this.#exchange.hasUnknownLength)) {
      this.#exchange.fail(
        new Http2Error(ErrorCode.CANCEL, "the client closed its side of the connection"),
      );
      this.finish();
    } else this.receive(empty);
  }

  /** Ends the connection after the current request. */
  drain(): void {
    this.draining = true;
    if (!this.#exchange) this.finish();
  }

  close(error: Http2Error): void {
    this.ended = true;
    if (this.#exchange?.closeDelimited) this.needsReset = true;
    this.#exchange?.fail(error);
    this.#exchange = undefined;
    this.#queue.length = this.#queued = 0;
  }

  get streams(): number {
    return this.#exchange ? 1 : 0;
  }

  /** With TLS, every close waits for the peer. */
  get needsHalfClose(): boolean {
    return this.#scheme === "http" && this.#body !== undefined && !this.#inputEnded;
  }

  get backlog(): number {
    return this.output.length + this.#queued;
  }

  markWritten(bytes: number): void {
    this.progress += bytes;
    this.output.markWritten(bytes);
    this.#fill();
    if (this.output.length === 0) this.#exchange?.drained();
    if (!this.#busy) this.#resumeLater();
  }

  /**
   * The next request must wait, because one is in progress or the client has not read earlier
   * responses.
   */
  get #busy(): boolean {
    return this.#exchange !== undefined || this.#queued > 0;
  }

  /** Schedules processing of the remaining input: the rest of a body, the next request, or EOF. */
  #resumeLater(): void {
    if (this.ended || !(this.#body || this.#inputEnded || this.#input.length > 0)) return;
    queueMicrotask(() => this.receive(empty));
  }

  finish(): void {
    this.ended = true;
    // After a normal close, an HTTP/1.0 client would treat a truncated body as complete, so send a
    // TCP reset (RFC 9112, section 8).
    if (this.#exchange?.closeDelimited) this.needsReset = true;
    this.#exchange = undefined;
    // Discard further input until the peer closes.
    this.#pause(false);
    this.#events.wake();
  }

  // The methods below implement ExchangeOwner.

  abortResponse(): void {
    this.#queue.length = this.#queued = this.#queueOffset = 0;
    this.finish();
  }

  get rawInput(): RawBody | undefined {
    if (this.#unread > 0 || this.#input.length > 0) return undefined;
    return rawBody(this.#events.raw, this.#body?.remaining);
  }

  readRaw(count: number, unconsumed: number): void {
    this.#body?.skip(count);
    this.#unread += unconsumed;
    if (unconsumed > 0) this.#pause(true);
  }

  freeInput(): void {
    if (this.#events.raw && this.#unread === 0 && !this.#inputHasHead) this.#input.free();
  }

  get flushedSocket(): RawSocket | undefined {
    return this.backlog === 0 ? this.#events.raw : undefined;
  }

  write(whole: Uint8Array): boolean {
    const data = this.#queued === 0 ? writeIfLarge(this.#events.raw, this, whole) : whole;
    if (this.#fits(data.length)) this.output.append(data);
    else {
      this.#queue.push(data);
      this.#queued += data.length;
      this.#fill();
    }
    this.#events.wake();
    return this.#queued === 0;
  }

  writeLatin1(text: string): void {
    if (!this.#fits(text.length)) return void this.write(Buffer.from(text, "latin1"));
    this.output.appendLatin1(text);
    this.#events.wake();
  }

  #fits(bytes: number): boolean {
    return this.#queued === 0 && this.output.length + bytes <= HIGH_WATER;
  }

  get reusable(): boolean {
    // The rest of a chunked body may be of any length. If the response promised reuse and the body
    // then proved too long, closing would lose the client's next request.
    const remaining = this.#body ? (this.#body.remaining ?? Number.POSITIVE_INFINITY) : 0;
    return !this.draining && remaining <= MAX_DISCARD;
  }

  completeResponse(exchange: Http1Exchange, keepAlive: boolean): void {
    if (this.#exchange !== exchange) return;
    this.#exchange = undefined;
    this.#unread = 0;
    if (!keepAlive || this.draining) return this.finish();
    this.#pause(false);
    this.#resumeLater();
  }

  consumed(exchange: Http1Exchange, bytes: number): void {
    if (this.#exchange !== exchange) return;
    this.#unread -= bytes;
    if (this.#unread < MAX_UNREAD / 2) this.#pause(false);
  }

  #pause(paused: boolean): void {
    if (this.#paused === paused) return;
    this.#paused = paused;
    this.#events.pause?.(paused);
  }

  #fill(): void {
    while (this.#queued > 0 && this.output.length < HIGH_WATER) {
      const first = this.#queue[0]!;
      const take = Math.min(first.length - this.#queueOffset, HIGH_WATER - this.output.length);
      this.output.append(first.subarray(this.#queueOffset, this.#queueOffset + take));
      this.#queued -= take;
      this.#queueOffset += take;
      if (this.#queueOffset === first.length) {
        this.#queue.shift();
        this.#queueOffset = 0;
      }
    }
  }

  #rejectRequest({ status, message }: Http1Error): void {
    const exchange = this.#exchange;
    exchange?.fail(new Http2Error(ErrorCode.PROTOCOL_ERROR, message));
    // If a response has started, the client would read an error response as part of its body.
    if (!exchange?.headersSent) {
      const text = `${status} ${reasonPhrases[status]}: ${message}`;
      const head = `HTTP/1.1 ${status} ${reasonPhrases[status]}\r\ncontent-type: text/plain; charset=utf-8\r\ncontent-length: ${text.length}`;
      this.writeLatin1(`${head}\r\nconnection: close\r\n\r\n${text}`);
    }
    this.finish();
  }

  /** Returns false if it must wait for more input or for the current response. */
  #step(): boolean {
    if (this.#body) return this.#readBody(this.#body);
    const input = this.#input;
    if (this.#busy) {
      if (input.length > MAX_PIPELINED) this.#pause(true);
      return false;
    }
    this.#pause(false);
    if (input.skipEmptyLines() > MAX_EMPTY_LINES)
      throw new Http1Error(400, "malformed request line");
    const text = input.length > 0 ? input.takeRequestHead() : undefined;
    if ((text ?? input).length > this.#maxHead) throw new Http1Error(431, "the head is too long");
    if (text === undefined) return false;
    this.#start(readHead(text, this.#scheme));
    return true;
  }

  #start(head: Head): void {
    this.established = true;
    this.#inputHasHead = true;
    this.lastStreamId++;
    const { upgrade, length, hopByHop } = head;
    const fields =
      this.proxy && hopByHop
        ? withoutFields(head.fields, (name) => name[0] !== ":" && hopByHop.has(name))
        : head.fields;
    if (upgrade && this.#tryUpgrade(head, fields, upgrade)) return;
    this.#body = length === 0 ? undefined : new BodyReader(length);
    this.#unread = 0;
    const exchange = new Http1Exchange(this, head);
    this.#exchange = exchange;
    exchange.listener = this.#events.request(exchange, fields, !this.#body);
  }

  #tryUpgrade(
    { length, expectsContinue, headerCasing }: Head,
    fields: readonly string[],
    protocol: string,
  ): boolean {
    if (length !== 0 && (!this.proxy || length === "chunked" || expectsContinue)) return false;
    const input = this.#input;
    const unsent = Buffer.concat([
      this.output.bytes.subarray(this.output.start, this.output.end),
      ...this.#unsent(),
    ]);
    const upgrade = this.proxy ? protocol : protocol.toLowerCase();
    if (
      !this.#events.upgrade?.([...fields, "upgrade", upgrade], input.peek(), unsent, headerCasing)
    )
      return false;
    this.ended = true;
    return true;
  }

  #unsent(): Uint8Array[] {
    return this.#queue.map((part, i) => (i === 0 ? part.subarray(this.#queueOffset) : part));
  }

  /** Returns false when more bytes are needed. */
  #readBody(body: BodyReader): boolean {
    const part = body.read(this.#input);
    if (!part) return false;
    if (body.done) this.#body = undefined;
    const exchange = this.#exchange;
    if (!exchange) return true;
    this.#unread += part.length;
    if (this.#unread > MAX_UNREAD) this.#pause(true);
    exchange.listener?.data(part, body.done);
    return true;
  }
}
