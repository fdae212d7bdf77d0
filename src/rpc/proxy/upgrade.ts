// The client's side of a request for an upgrade, as an exchange that `forward` can serve.
import type { Duplex } from "node:stream";
import { reasons } from "../http1/exchange.ts";
import type { Exchange } from "../model/exchange.ts";
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";
import type { StreamListener } from "../model/stream.ts";

/** The maximum bytes from the client that the server has not consumed. */
const MAX_UNREAD = 256 * 1024;
const nothing = new Uint8Array(0);

/**
 * What the client sends is passed on only after a 101: a server that declines the upgrade
 * would take those bytes for another request. Any other response closes the connection.
 */
export class UpgradeExchange implements Exchange {
  listener: StreamListener | undefined;
  readonly #socket: Duplex;
  readonly #head: Uint8Array;
  #unread = 0;

  /** @param head the bytes that followed the request's head */
  constructor(socket: Duplex, head: Uint8Array) {
    this.#socket = socket;
    this.#head = head;
    socket.on("error", () => socket.destroy());
    socket.on("drain", () => this.listener?.drain?.());
    socket.on("close", () => {
      const error = new Http2Error(ErrorCode.CANCEL, "the client closed the connection");
      this.listener?.failed({ error, unprocessed: false, connection: true });
    });
  }

  sendHeaders(fields: readonly string[], end = false): void {
    const status = fields[1]!;
    const switched = status === "101";
    let text = `HTTP/1.1 ${status} ${switched ? "Switching Protocols" : (reasons[status] ?? "Status")}\r\n`;
    for (let i = 2; i < fields.length; i += 2) text += `${fields[i]}: ${fields[i + 1]}\r\n`;
    this.#socket.write(Buffer.from(`${text}connection: ${switched ? "Upgrade" : "close"}\r\n\r\n`, "latin1"));
    if (end) this.end();
    if (!switched) return void this.#socket.resume();
    if (this.#head.length > 0) this.#received(this.#head);
    this.#socket.on("data", (chunk: Uint8Array) => this.#received(chunk));
    this.#socket.on("end", () => this.listener?.data(nothing, true));
  }

  #received(chunk: Uint8Array): void {
    this.#unread += chunk.length;
    if (this.#unread > MAX_UNREAD) this.#socket.pause();
    this.listener?.data(chunk, false);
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
