import type { Exchange } from "../model/exchange.ts";
import type { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import type { StreamListener } from "../model/stream.ts";
import type { Head } from "./head.ts";
import { type HeaderCasing, restoreHeaderCase } from "./names.ts";
import { type RawBody, type RawExchange, type RawSocket, rawBody } from "./raw.ts";

/** The part of Http1Connection that an Http1Exchange calls. */
export interface ExchangeOwner {
  /** Field names are written as their sender spelled them, instead of in lower case. */
  readonly proxy: boolean;
  /** The socket, while all output has been written to it. */
  readonly flushedSocket: RawSocket | undefined;
  readonly rawInput: RawBody | undefined;
  readRaw(count: number, unconsumed: number): void;
  freeInput(): void;
  /** Returns false if data had to be queued. */
  write(data: Uint8Array): boolean;
  /** Writes a head or the size of a chunk. */
  writeLatin1(text: string): void;
  /** Whether the connection can be reused after the response that is starting. */
  readonly reusable: boolean;
  /** The response is complete. */
  completeResponse(exchange: Http1Exchange, keepAlive: boolean): void;
  /** Aborts the response and drops its queued data. */
  abortResponse(): void;
  consumed(exchange: Http1Exchange, bytes: number): void;
}

/** One HTTP/1.1 request and its response. */
export class Http1Exchange implements Exchange, RawExchange {
  listener: StreamListener | undefined;
  readonly headerCasing: HeaderCasing;
  readonly #owner: ExchangeOwner;
  readonly #minor: 0 | 1;
  readonly #isHead: boolean;
  #keepAlive: boolean;
  /** The client waits for 100 (Continue). */
  #expectsContinue: boolean;
  #headersSent = false;
  /** How the response body is delimited; undefined if there is no body. */
  #framing: "length" | "chunks" | "close" | undefined;
  #ended = false;
  #needsDrain = false;

  constructor(
    owner: ExchangeOwner,
    { minor, method, keepAlive, expectsContinue, headerCasing }: Head,
  ) {
    this.headerCasing = headerCasing;
    this.#owner = owner;
    this.#minor = minor;
    this.#isHead = method === "HEAD";
    this.#keepAlive = keepAlive;
    this.#expectsContinue = expectsContinue;
  }

  /** Whether the response head has been written. */
  get headersSent(): boolean {
    return this.#headersSent;
  }

  /** Whether a response body of unknown length has started. */
  get hasUnknownLength(): boolean {
    return this.#framing === "chunks" || this.#framing === "close";
  }

  /** Whether the response body has no framing, and ends with the connection. */
  get closeDelimited(): boolean {
    return this.#framing === "close";
  }

  get withheld(): boolean {
    return this.#expectsContinue;
  }

  disableKeepAlive(): void {
    this.#keepAlive = false;
  }

  proceed(): void {
    if (!this.#expectsContinue || this.#ended || this.#headersSent) return;
    this.#expectsContinue = false;
    this.#owner.write(continueHead);
  }

  sendHeaders(fields: readonly string[], end = false, headerCasing?: HeaderCasing): void {
    if (this.#ended || this.#headersSent) return;
    this.#headersSent = true;
    const status = fields[1]!;
    let text = `HTTP/1.1 ${status} ${reasonPhrases[status] ?? "Status"}\r\n`;
    let hasContentLength = false;
    const { proxy } = this.#owner;
    for (let i = 2; i < fields.length; i += 2) {
      const name = fields[i]!;
      if (name === "content-length") hasContentLength = true;
      text += `${proxy ? restoreHeaderCase(name, headerCasing) : name}: ${fields[i + 1]}\r\n`;
    }
    const bodiless = this.#isHead || status === "204" || status === "304";
    if (hasContentLength) this.#framing = "length";
    else if (end) {
      if (!bodiless) text += this.#line("content-length", "0");
    } else if (this.#minor === 1) {
      this.#framing = "chunks";
      text += this.#line("transfer-encoding", "chunked");
    } else {
      this.#framing = "close";
      this.#keepAlive = false;
    }
    if (bodiless) this.#framing = undefined;
    // A client that got no 100 (Continue) may or may not send its body, so the next bytes are
    // ambiguous.
    if (this.#expectsContinue || !this.#owner.reusable) this.#keepAlive = false;
    if (!this.#keepAlive) text += this.#line("connection", "close");
    else if (this.#minor === 0) text += this.#line("connection", "keep-alive");
    this.#owner.writeLatin1(`${text}\r\n`);
    if (end) this.#finish();
  }

  #line(name: string, value: string): string {
    return `${this.#owner.proxy ? restoreHeaderCase(name, undefined) : name}: ${value}\r\n`;
  }

  sendData(data: Uint8Array, end = false, prefix?: Uint8Array): boolean {
    if (this.#ended || !this.#headersSent) return true;
    const length = data.length + (prefix?.length ?? 0);
    let writable = true;
    if (length > 0 && this.#framing) {
      const chunked = this.#framing === "chunks";
      if (chunked) this.#owner.writeLatin1(`${length.toString(16)}\r\n`);
      if (prefix) this.#owner.write(prefix);
      writable = this.#owner.write(data);
      if (chunked) writable = this.#owner.write(crlf) && writable;
    }
    if (end) {
      if (this.#framing === "chunks") this.#owner.write(lastChunk);
      this.#finish();
    }
    this.#needsDrain = !writable;
    return writable;
  }

  get rawInput(): RawBody | undefined {
    return this.#ended ? undefined : this.#owner.rawInput;
  }

  get rawOutput(): RawBody | undefined {
    if (this.#ended || this.#framing !== "length") return undefined;
    return rawBody(this.#owner.flushedSocket, Number.POSITIVE_INFINITY);
  }

  readRaw(count: number, unconsumed: number): void {
    this.#owner.readRaw(count, unconsumed);
  }

  wroteRaw(_count: number, rest: Uint8Array): boolean {
    this.sendData(rest);
    this.#needsDrain = !this.#owner.flushedSocket;
    return !this.#needsDrain;
  }

  /** Frees the bytes received so far, if they are consumed. None of them may be used again. */
  freeInput(): void {
    if (!this.#ended) this.#owner.freeInput();
  }

  end(): void {
    this.sendData(empty, true);
  }

  consume(bytes: number): void {
    if (!this.#ended) this.#owner.consumed(this, bytes);
  }

  reset(_code: ErrorCode): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#owner.abortResponse();
  }

  /** Called when the output has been flushed. */
  drained(): void {
    if (!this.#needsDrain) return;
    this.#needsDrain = false;
    this.listener?.drain?.();
  }

  fail(error: Http2Error): void {
    if (this.#ended) return;
    this.#ended = true;
    this.listener?.failed({ error, unprocessed: false, connection: true });
  }

  #finish(): void {
    this.#ended = true;
    this.#owner.completeResponse(this, this.#keepAlive);
  }
}

const empty = new Uint8Array(0);
const crlf = Uint8Array.of(13, 10);
const lastChunk = new Uint8Array(Buffer.from("0\r\n\r\n", "latin1"));
const continueHead = new Uint8Array(Buffer.from("HTTP/1.1 100 Continue\r\n\r\n", "latin1"));

export const reasonPhrases: Record<string, string> = {
  101: "Switching Protocols",
  200: "OK",
  201: "Created",
  202: "Accepted",
  204: "No Content",
  206: "Partial Content",
  207: "Multi-Status",
  301: "Moved Permanently",
  302: "Found",
  303: "See Other",
  304: "Not Modified",
  307: "Temporary Redirect",
  308: "Permanent Redirect",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  406: "Not Acceptable",
  408: "Request Timeout",
  409: "Conflict",
  410: "Gone",
  411: "Length Required",
  412: "Precondition Failed",
  413: "Request Entity Too Large",
  414: "URI Too Long",
  415: "Unsupported Media Type",
  416: "Range Not Satisfiable",
  417: "Expectation Failed",
  421: "Misdirected Request",
  422: "Unprocessable Entity",
  423: "Locked",
  426: "Upgrade Required",
  429: "Too Many Requests",
  431: "Request Header Fields Too Large",
  500: "Internal Server Error",
  501: "Not Implemented",
  502: "Bad Gateway",
  503: "Service Unavailable",
  504: "Gateway Timeout",
  505: "HTTP Version Not Supported",
  508: "Loop Detected",
};
