// A direct connection for HTTP/1.1 on Bun's own sockets. Loading node:net would cost a process
// 5 MiB and 12 ms, and its streams take more CPU time for each connection and each chunk.
import { withResolvedAddress } from "../runtime/lookup.ts";
import type { Socket, SocketHandler } from "../runtime/model/sockets.ts";
import { runtime } from "../runtime/runtime.ts";
import { connectSocket } from "../runtime/verified-socket.ts";
import { unlessAborted } from "../time/wait.ts";
import { closedInHandshake, serverNameOf } from "../tls/connect.ts";
import { keyPairError } from "../tls/key-pair.ts";
import { hostOf, urlPort } from "../url-port.ts";
import { type Destination, KEEPALIVE_DELAY, withDialTimeout } from "./dial.ts";
import type { Hop } from "./request.ts";
import { ResponseReader } from "./response-reader.ts";

const NOTHING: Uint8Array = new Uint8Array();

/** It has the members of a socket of node:net that the socket engine uses, and its own reader. */
export class BunSocket {
  readonly reader: ResponseReader = new ResponseReader({
    pause: () => this.#socket!.pause(),
    resume: () => this.#socket!.resume(),
  });
  #socket: Socket<undefined> | undefined;
  #unsent = NOTHING;
  #isDestroyed = false;

  /** Like `dial` of dial.ts, without a proxy, and without TLS on a Unix socket. */
  static async dial(destination: Destination, signal: Hop["signal"]): Promise<BunSocket> {
    const socket = new BunSocket();
    try {
      await withDialTimeout(signal, (limit) => socket.#connect(destination, limit));
      return socket;
    } catch (error) {
      socket.destroy();
      throw error;
    }
  }

  #connect({ url, tls = {}, unix }: Destination, signal: AbortSignal): Promise<void> {
    const isSecure = url.protocol === "https:";
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const onClose = (_: unknown, error?: Error): void => {
      reject(error ?? closedInHandshake());
      if (error) this.reader.fail(error);
      else this.reader.end();
    };
    const handler: SocketHandler<undefined> = {
      open: (socket) => {
        // Bun cannot abort an attempt before it has a socket.
        if (this.#isDestroyed) return socket.terminate();
        this.#socket = socket;
        if (!unix) {
          socket.setNoDelay(true);
          socket.setKeepAlive(true, KEEPALIVE_DELAY);
        }
        if (!isSecure) resolve();
      },
      handshake: (_, isVerified, error) => (isVerified ? resolve() : reject(error)),
      data: (_, { buffer, byteOffset, length }) =>
        this.reader.push(Buffer.from(buffer, byteOffset, length)),
      drain: () => this.write(this.#unsent),
      close: onClose,
      error: onClose,
    };
    const opened = (connecting: Promise<unknown>): Promise<void> => {
      connecting.catch((error: unknown) => reject(keyPairError(tls) ?? error));
      return unlessAborted(promise, signal);
    };
    if (unix) return opened(runtime.connect({ unix }, handler));
    const host = hostOf(url);
    const port = urlPort(url);
    const { ca, cert, key, rejectUnauthorized } = tls;
    const serverName = serverNameOf(tls, host);
    const secure = isSecure
      ? { ca, ...(cert && { cert, key }), rejectUnauthorized, serverName, protocols: ["http/1.1"] }
      : undefined;
    const connected = withResolvedAddress(host, port, async (address) => {
      signal.throwIfAborted();
      await opened(connectSocket({ host: address, port }, handler, secure));
    });
    return unlessAborted(connected, signal);
  }

  get writableLength(): number {
    return this.#unsent.length;
  }

  /** The bytes of the previous call must have been sent. */
  write(bytes: Uint8Array): void {
    const written = bytes.length > 0 ? Math.max(0, this.#socket!.write(bytes)) : 0;
    this.#unsent = written < bytes.length ? bytes.subarray(written) : NOTHING;
  }

  destroy(): void {
    this.#isDestroyed = true;
    this.reader.end();
    this.#socket?.close();
  }

  ref(): void {
    this.#socket!.ref();
  }

  unref(): void {
    this.#socket!.unref();
  }
}
