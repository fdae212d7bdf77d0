// A pipelined TCP or TLS connection to an upstream server (RFC 7766, 7858).
import { connectTcp, connectTls, type TcpHandler, type TcpSocket } from "../platform/sockets.ts";
import { flush, withLengthPrefix } from "./frames.ts";
import { type UpstreamAddress, upstreamName } from "./model/upstream.ts";

/** Seconds after which an idle connection is closed. */
const IDLE_TIMEOUT = 10;

/** The server closed the connection. A new one may succeed. */
export class StreamClosed extends Error {}

interface PendingQuery {
  resolve(message: Uint8Array): void;
  reject(error: Error): void;
}

export class Stream {
  readonly #name: string;
  readonly #pending = new Map<number, PendingQuery>();
  readonly #ready: Promise<TcpSocket<undefined>>;
  #received = Buffer.alloc(0);
  readonly #unsent: Uint8Array[] = [];
  #isOpen = true;

  constructor(to: UpstreamAddress) {
    this.#name = upstreamName(to);
    const { promise, resolve, reject } = Promise.withResolvers<TcpSocket<undefined>>();
    this.#ready = promise;
    // `query` reports the error to its caller.
    promise.catch(() => {});
    const end = (error: Error) => {
      this.#isOpen = false;
      reject(error);
      for (const { reject } of this.#pending.values()) reject(error);
      this.#pending.clear();
    };
    const handler: TcpHandler<undefined> = {
      open: (socket) => {
        // An idle connection must not keep the process alive. While a query is pending, its timer
        // prevents the exit.
        socket.unref();
        socket.timeout(IDLE_TIMEOUT);
        resolve(socket);
      },
      data: (socket, data) => {
        socket.timeout(IDLE_TIMEOUT);
        this.#receive(data);
      },
      drain: (socket) => flush(socket, this.#unsent),
      timeout: (socket) => socket.end(),
      close: () => end(new StreamClosed(`${this.#name} closed the connection`)),
      error: (_socket, error) => end(error),
    };
    const { name, ...tls } = to.tls ?? {};
    const connecting = to.tls
      ? connectTls(to, { ...tls, ...(name ? { serverName: name } : {}) }, handler)
      : connectTcp(to, handler);
    connecting.catch(end);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /**
   * Sends the query that `encode` builds for an unused ID. Throws after `ms` milliseconds without a
   * response.
   */
  async query(encode: (id: number) => Uint8Array, ms: number): Promise<Uint8Array> {
    let id: number;
    do id = crypto.getRandomValues(new Uint16Array(1))[0]!;
    while (this.#pending.has(id));
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    this.#pending.set(id, { resolve, reject });
    const timer = setTimeout(
      () => reject(new Error(`no response from ${this.#name} in ${ms} ms`)),
      ms,
    );
    this.#ready.then((socket) => {
      this.#unsent.push(withLengthPrefix(encode(id)));
      flush(socket, this.#unsent);
    }, reject);
    try {
      return await promise;
    } finally {
      clearTimeout(timer);
      this.#pending.delete(id);
    }
  }

  #receive(data: Uint8Array): void {
    this.#received =
      this.#received.length === 0 ? Buffer.from(data) : Buffer.concat([this.#received, data]);
    while (this.#received.length >= 2) {
      const end = 2 + this.#received.readUInt16BE(0);
      if (this.#received.length < end) return;
      const message = new Uint8Array(this.#received.subarray(2, end));
      this.#received = this.#received.subarray(end);
      if (message.length >= 12)
        this.#pending.get((message[0]! << 8) | message[1]!)?.resolve(message);
    }
  }
}
