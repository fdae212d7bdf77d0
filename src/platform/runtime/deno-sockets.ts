// Emulates Bun.listen and Bun.connect with node:net and node:tls.
import type { Server, Socket } from "node:net";
import type { ConnectionOptions, TLSSocket, TlsOptions } from "node:tls";
import type { Socket as BunSocket, SocketHandler } from "bun";

// Loaded lazily: importing them would add 10 ms to startup on Bun.
const net = () => process.getBuiltinModule("node:net");
const tlsModule = () => process.getBuiltinModule("node:tls");

const isTlsSocket = (socket: Socket): socket is TLSSocket => "encrypted" in socket;

/** The TLS handshake timeout in milliseconds, as upstream. */
const HANDSHAKE_TIMEOUT = 10_000;

interface Tls
  extends Pick<TlsOptions, "ca" | "cert" | "key" | "requestCert" | "rejectUnauthorized"> {
  serverName?: string;
  ALPNProtocols?: ArrayBuffer;
}

interface Options<T> {
  hostname?: string;
  port?: number;
  unix?: string;
  tls?: Tls;
  data?: T;
  socket: SocketHandler<T>;
}

/** Converts Bun's TLS options to Node's, which take the ALPN protocols as a Uint8Array. */
const nodeTls = ({ ALPNProtocols, ...tls }: Tls) => ({
  ...tls,
  ...(ALPNProtocols ? { ALPNProtocols: new Uint8Array(ALPNProtocols) } : {}),
});

/**
 * Node's options for the name that a server's certificate must have. It refuses to send an IP
 * address by SNI.
 */
export function serverNameOptions(name: string | undefined): ConnectionOptions {
  if (!name) return {};
  if (!net().isIP(name)) return { servername: name };
  return {
    checkServerIdentity: (_, certificate) => tlsModule().checkServerIdentity(name, certificate),
  };
}

class SocketAdapter<T> {
  data: T;
  readonly #socket: Socket;
  /** Node buffers without limit, so this flag emulates Bun's short writes. */
  #isFull = false;
  #error: Error | undefined;

  constructor(socket: Socket, handler: SocketHandler<T>, data: T) {
    this.data = data;
    this.#socket = socket;
    const self = this.asBun();
    socket.on("data", (chunk: Buffer) => void handler.data?.(self, chunk as never));
    socket.on("drain", () => {
      this.#isFull = false;
      void handler.drain?.(self);
    });
    socket.on("end", () => void (handler.end ? handler.end(self) : socket.end()));
    socket.on("timeout", () => void handler.timeout?.(self));
    socket.on("error", (error) => {
      this.#error = error;
    });
    socket.on("close", () => void handler.close?.(self, this.#error));
  }

  asBun(): BunSocket<T> {
    return this as unknown as BunSocket<T>;
  }

  get authorized(): boolean {
    return isTlsSocket(this.#socket) && this.#socket.authorized;
  }
  get alpnProtocol(): string | false | null {
    return isTlsSocket(this.#socket) && this.#socket.alpnProtocol;
  }
  get remoteAddress(): string {
    return this.#socket.remoteAddress ?? "";
  }
  get remotePort(): number {
    return this.#socket.remotePort ?? 0;
  }

  getPeerCertificate(): unknown {
    return isTlsSocket(this.#socket) ? this.#socket.getPeerCertificate() : undefined;
  }

  write(bytes: Uint8Array, start = 0, length = bytes.length - start): number {
    if (this.#socket.destroyed || this.#socket.writableEnded) return -1;
    if (this.#isFull) return 0;
    // Copy the bytes, because the caller reuses its buffer.
    this.#isFull = !this.#socket.write(
      Uint8Array.prototype.slice.call(bytes, start, start + length),
    );
    return length;
  }

  end(): void {
    this.#socket.end();
  }
  close(): void {
    this.#socket.destroy();
  }
  terminate(): void {
    this.#socket.destroy();
  }
  pause(): void {
    this.#socket.pause();
  }
  resume(): void {
    this.#socket.resume();
  }
  timeout(seconds: number): void {
    this.#socket.setTimeout(seconds * 1000);
  }
  setNoDelay(on: boolean): void {
    this.#socket.setNoDelay(on);
  }
  setKeepAlive(on: boolean, delay: number): void {
    this.#socket.setKeepAlive(on, delay);
  }
}

const errorOf = (reason: unknown): Error | null =>
  reason ? (reason instanceof Error ? reason : new Error(String(reason))) : null;

/**
 * Unlike Bun.listen, this is asynchronous. Rejects with an Error with a code, such as EADDRINUSE.
 */
export async function listen<T>({ hostname, port, unix, tls, data, socket: handler }: Options<T>) {
  const open = new Set<Socket>();
  const accept = (socket: Socket): BunSocket<T> => {
    open.add(socket);
    socket.on("close", () => open.delete(socket));
    const accepted = new SocketAdapter(socket, handler, data as T).asBun();
    void handler.open?.(accepted);
    return accepted;
  };
  let server: Server;
  if (tls) {
    server = tlsModule().createServer(
      { ...nodeTls(tls), allowHalfOpen: true, handshakeTimeout: HANDSHAKE_TIMEOUT },
      (socket) => {
        void handler.handshake?.(accept(socket), true, errorOf(socket.authorizationError));
      },
    );
    server.on("tlsClientError", (error: Error, socket: TLSSocket) => {
      void handler.handshake?.(new SocketAdapter(socket, {}, data as T).asBun(), false, error);
      socket.destroy();
    });
  } else server = net().createServer({ allowHalfOpen: true }, accept);
  server.listen(unix === undefined ? { host: hostname, port } : { path: unix });
  await new Promise<void>((listening, onError) =>
    server.once("listening", listening).once("error", onError),
  );
  const address = server.address();
  return {
    port: typeof address === "object" && address ? address.port : 0,
    stop(closeActive = false) {
      server.close();
      if (closeActive) for (const socket of open) socket.destroy();
    },
  };
}

export function connect<T>({
  hostname,
  port,
  unix,
  tls,
  data,
  socket: handler,
}: Options<T>): Promise<BunSocket<T>> {
  const { promise, resolve, reject } = Promise.withResolvers<BunSocket<T>>();
  const to = {
    ...(unix === undefined ? { host: hostname, port: port! } : { path: unix }),
    allowHalfOpen: true,
  };
  const socket = tls
    ? tlsModule().connect({ ...to, ...nodeTls(tls), ...serverNameOptions(tls.serverName) })
    : net().connect(to);
  const onError = (error: Error) => {
    void handler.connectError?.(undefined as never, error);
    reject(error);
  };
  socket.once("error", onError);
  socket.once(tls ? "secureConnect" : "connect", () => {
    socket.off("error", onError);
    const adapter = new SocketAdapter(socket, handler, data as T).asBun();
    void handler.open?.(adapter);
    if (tls)
      void handler.handshake?.(adapter, true, errorOf((socket as TLSSocket).authorizationError));
    resolve(adapter);
  });
  return promise;
}
