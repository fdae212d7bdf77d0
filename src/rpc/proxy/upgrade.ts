// Adapts the client socket of an HTTP upgrade request to the Exchange interface, so that `forward`
// can proxy it.
import type { Duplex } from "node:stream";
import { reasonPhrases } from "../http1/exchange.ts";
import { type HeaderCasing, restoreHeaderCase } from "../http1/names.ts";
import type { Exchange } from "../model/exchange.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import type { StreamListener } from "../model/stream.ts";

/** The maximum bytes from the client that the server has not consumed. */
const MAX_UNREAD = 256 * 1024;
const emptyBytes = new Uint8Array(0);

/**
 * What the client sends after the request is passed on only after a 101: a server that declines the
 * upgrade would take those bytes for another request. Any other response closes the connection.
 */
export class UpgradeExchange implements Exchange {
  readonly headerCasing: HeaderCasing | undefined;
  readonly #socket: Duplex;
  #listener: StreamListener | undefined;
  /** Bytes from the client that may not be passed on yet. */
  #buffered: Uint8Array;
  /**
   * How many more bytes may be passed on: the rest of the request's body, or Infinity after a 101
   * response.
   */
  #forwardableBytes = 0;
  #unread = 0;
  #declined = false;

  /** @param head the bytes that followed the request's head */
  constructor(socket: Duplex, head: Uint8Array, headerCasing?: HeaderCasing) {
    this.headerCasing = headerCasing;
    this.#socket = socket;
    this.#buffered = head;
    socket.on("error", () => socket.destroy());
    socket.on("drain", () => this.#listener?.drain?.());
    socket.on("close", () => {
      const error = new Http2Error(ErrorCode.CANCEL, "the client closed the connection");
      this.#listener?.failed({ error, unprocessed: false, connection: true });
    });
  }

  /** @param bodyLength the Content-Length of the request */
  start(listener: StreamListener | undefined, bodyLength = 0): void {
    this.#listener = listener;
    this.#forwardableBytes = bodyLength;
    if (!listener) return;
    this.#onClientData(emptyBytes);
    this.#socket.on("data", (chunk: Uint8Array) => this.#onClientData(chunk));
    this.#socket.on("end", () => this.#forwardEnd());
  }

  sendHeaders(fields: readonly string[], end = false, headerCasing?: HeaderCasing): void {
    const status = fields[1]!;
    const switched = status === "101";
    let text = `HTTP/1.1 ${status} ${reasonPhrases[status] ?? "Status"}\r\n`;
    for (let i = 2; i < fields.length; i += 2)
      text += `${restoreHeaderCase(fields[i]!, headerCasing)}: ${fields[i + 1]}\r\n`;
    this.#socket.write(
      Buffer.from(`${text}Connection: ${switched ? "Upgrade" : "close"}\r\n\r\n`, "latin1"),
    );
    if (end) this.end();
    this.#declined = !switched;
    this.#socket.resume();
    if (!switched) return;
    this.#forwardableBytes = Number.POSITIVE_INFINITY;
    this.#onClientData(emptyBytes);
    if (this.#socket.readableEnded) this.#forwardEnd();
  }

  #forwardEnd(): void {
    if (this.#forwardableBytes > 0) this.#listener?.data(emptyBytes, true);
  }

  #onClientData(chunk: Uint8Array): void {
    if (this.#declined && this.#forwardableBytes === 0) return;
    const bytes = this.#buffered.length > 0 ? Buffer.concat([this.#buffered, chunk]) : chunk;
    const forwarded = bytes.subarray(0, this.#forwardableBytes);
    this.#buffered = bytes.subarray(forwarded.length);
    this.#forwardableBytes -= forwarded.length;
    this.#unread += forwarded.length;
    if (this.#unread > MAX_UNREAD || this.#buffered.length > 0) this.#socket.pause();
    if (forwarded.length > 0) this.#listener?.data(forwarded, false);
  }

  sendData(data: Uint8Array, end = false): boolean {
    const writable = data.length === 0 || this.#socket.write(data);
    if (end) this.end();
    return writable;
  }

  end(): void {
    this.#socket.end();
  }

  consume(bytes: number): void {
    this.#unread -= bytes;
    if (bytes > 0 && this.#unread < MAX_UNREAD / 2) this.#socket.resume();
  }

  reset(): void {
    this.#socket.destroy();
  }
}
