// Callback-based TCP, TLS, Unix and UDP sockets.
import type { Server } from "node:net";
import type { SecureContext } from "node:tls";

export interface HostPort {
  host: string;
  port: number;
}

/** A path that begins with a NUL character is in Linux's abstract namespace. */
export type SocketAddress = HostPort | { unix: string };

export interface Socket<T> {
  /** The caller's state for this connection. */
  data: T;
  /** For socket options. It is valid until the socket closes. */
  readonly fd: number;
  /** The runtime reads ahead and queues writes, so no data may pass through `fd` directly. */
  readonly isBuffered?: boolean;
  readonly localAddress: string;
  readonly remoteAddress: string;
  readonly remotePort: number;
  /** The runtime's verdict on the peer's certificate. Ours is in tls/verify.ts. */
  readonly authorized: boolean;
  readonly alpnProtocol: string | false | null;
  /** For `presentedChain`, which evens out the differences between runtimes. */
  getPeerCertificate(withIssuers?: boolean): { raw?: Uint8Array } | undefined;
  /** The name that the client sent by SNI. */
  getServername(): string | undefined;
  /**
   * Copies bytes to the socket, and returns how many. After a short write, wait for `drain`. A
   * closed socket returns -1.
   */
  write(bytes: Uint8Array, start?: number, length?: number): number;
  pause(): void;
  resume(): void;
  /** Closes after flushing. */
  end(): void;
  /** Closes immediately. */
  close(): void;
  /** Closes immediately, with a TCP reset. */
  terminate(): void;
  /** Lets the process exit while the socket is open. */
  unref(): void;
  /** Undoes `unref`. */
  ref(): void;
  /** Sets the idle timeout, which calls the handler's `timeout`. */
  timeout(seconds: number): void;
  setNoDelay(isOn: boolean): void;
  /** @param delay the idle time before the first probe, in milliseconds */
  setKeepAlive(isOn: boolean, delay: number): void;
}

export interface SocketHandler<T> {
  /** With TLS, `handshake` follows. */
  open?(socket: Socket<T>): void;
  /** A handshake that succeeded has an `error` if the peer's certificate was not verified. */
  handshake?(socket: Socket<T>, succeeded: boolean, error: Error | null): void;
  data(socket: Socket<T>, chunk: Uint8Array): void;
  drain?(socket: Socket<T>): void;
  timeout?(socket: Socket<T>): void;
  /** The peer has half-closed. Without this method, the socket is closed. */
  end?(socket: Socket<T>): void;
  close?(socket: Socket<T>, error?: Error): void;
  error?(socket: Socket<T>, error: Error): void;
}

/** Certificates and keys are in PEM. */
export interface TlsOptions {
  cert?: string;
  key?: string;
  /** The CAs that verify the peer. */
  ca?: string;
  /** Whether a certificate in `ca` is a trust anchor even if it is no root. */
  allowPartialTrustChain?: boolean;
  rejectUnauthorized?: boolean;
  /** The protocols for ALPN, the preferred first. */
  protocols?: readonly string[];
}

export interface ClientTlsOptions extends TlsOptions {
  /** The name or IP address that the server's certificate must have. Default: the host. */
  serverName?: string;
}

export interface ServerTlsOptions extends TlsOptions {
  requestCert?: boolean;
  /** OpenSSL's names, separated by colons. */
  ciphers?: string;
  ecdhCurve?: string;
  /** As on the wire: 0x0303 is TLS 1.2. */
  minVersion?: number;
  maxVersion?: number;
}

export interface ListenOptions {
  tls?: ServerTlsOptions;
  /** The certificate for a name that a client sends by SNI. Undefined selects the one in `tls`. */
  certificateFor?(serverName: string): SecureContext | undefined;
  ipv6Only?: boolean;
  /** Sets SO_REUSEPORT. Deno cannot. */
  reusePort?: boolean | undefined;
}

export interface Listener {
  /** 0 on a Unix socket. */
  readonly port: number;
  /** For socket options. It is valid until `stop` or `useTls`. */
  readonly fd: number;
  /** Replaces the TLS options for new connections. */
  useTls(tls: ServerTlsOptions): void;
  stop(closeConnections: boolean): void;
}

export interface UdpSocket {
  readonly port: number;
  /** For socket options. It is valid until the socket closes. */
  readonly fd: number;
  /**
   * Returns false if the socket is full: wait for `drain`. It may throw an earlier datagram's ICMP
   * error, in which case `data` was not sent.
   */
  send(data: Uint8Array, port: number, address: string): boolean;
  close(): void;
}

export interface ConnectedUdpSocket {
  send(data: Uint8Array): boolean;
  close(): void;
}

export interface UdpHandler<S = UdpSocket> {
  data(socket: S, data: Buffer, port: number, address: string): void;
  drain?(socket: S): void;
  /** Reports errors such as ICMP port unreachable. */
  error(error: Error): void;
}

export interface HttpOptions {
  tls?: ServerTlsOptions;
  /** Seconds without traffic after which a connection is closed, or 0. */
  idleTimeout: number;
  maxBodyBytes: number;
  /** Answers a request whose handler failed. Default: logs it, and answers 500. */
  onError?(error: Error): Response;
}

export type HttpHandler = (request: Request) => Response | Promise<Response>;

export interface HttpServer {
  /** 0 on a Unix socket. */
  readonly port: number;
  /** Stops listening, and closes all connections. */
  stop(): Promise<void>;
}

/**
 * `listen`, `bindUdp` and `serveHttp` create their socket before they return, and so in the
 * caller's network namespace. Port 0 picks a free one. Errors have a code, such as EADDRINUSE.
 */
export interface Sockets {
  listen<T>(address: SocketAddress, handler: SocketHandler<T>, options?: ListenOptions): Listener;
  /** Makes a server of node:tls or node:http2 serve handshakes in their order, as `listen` does. */
  orderHandshakes(server: Server): void;
  /** `{ fd }` takes over a connected socket. A failed handshake rejects or calls `handshake`. */
  connect<T>(
    address: SocketAddress | { fd: number },
    handler: SocketHandler<T>,
    tls?: ClientTlsOptions,
  ): Promise<Socket<T>>;
  bindUdp(address: HostPort, handler: UdpHandler): Promise<UdpSocket>;
  connectUdp(to: HostPort, handler: UdpHandler<ConnectedUdpSocket>): Promise<ConnectedUdpSocket>;
  /** Serves HTTP/1.1. */
  serveHttp(address: SocketAddress, handler: HttpHandler, options: HttpOptions): HttpServer;
}
