import type { Duplex } from "node:stream";
import type { ByteChannel, ChannelEvents } from "../model/bytes.ts";

/** Milliseconds to wait for the peer to close after our half-close. */
const LINGER = 10_000;

/** Adapts a socket from node:net, node:tls or an 'upgrade' event to the ByteChannel interface. */
export class NodeChannel implements ByteChannel {
  readonly #socket: Duplex;
  #head: Uint8Array | undefined;

  /** @param head bytes that were read past the HTTP head */
  constructor(socket: Duplex, head?: Uint8Array) {
    this.#socket = socket;
    this.#head = head && head.length > 0 ? head : undefined;
  }

  start(events: ChannelEvents): void {
    const socket = this.#socket;
    let closed = false;
    const close = (error?: Error) => {
      if (closed) return;
      closed = true;
      events.closed(error);
    };
    socket.on("data", (chunk: Uint8Array) => events.data(chunk));
    socket.on("drain", () => events.drain());
    socket.on("error", (error) => close(error));
    socket.on("end", () => {
      socket.end();
      close();
    });
    socket.on("close", () => close());
    // The socket may have been paused after its HTTP head was read.
    socket.resume();
    const head = this.#head;
    this.#head = undefined;
    if (head) events.data(head);
    if (socket.destroyed) close();
  }

  /** Consecutive writes, such as a frame's header and its payload, reach the socket together. */
  write(data: Uint8Array): boolean {
    const socket = this.#socket;
    if (!socket.writable) return true;
    if (socket.writableCorked === 0) {
      socket.cork();
      queueMicrotask(() => socket.uncork());
    }
    return socket.write(data);
  }

  end(): void {
    const socket = this.#socket;
    if (socket.destroyed) return;
    socket.end();
    // Keep reading: closing a socket with unread input sends a TCP reset, which can discard output
    // that the peer has not read yet.
    socket.resume();
    const linger = setTimeout(() => socket.destroy(), LINGER);
    linger.unref();
    socket.once("close", () => clearTimeout(linger));
  }

  destroy(): void {
    this.#socket.uncork();
    this.#socket.destroy();
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }
}
