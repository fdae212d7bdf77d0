// Callback-based UDP and TCP sockets, without streams.

import { runtime } from "./runtime/runtime.ts";
import { tlsTrustOptions } from "./tls-trust.ts";

export interface HostPort {
  host: string;
  port: number;
}

export interface UdpSocket {
  readonly port: number;
  /**
   * Returns false if the socket is full: wait for `drain`. It may throw an earlier datagram's ICMP
   * error, in which case `data` was not sent.
   */
  send(data: Uint8Array, port: number, address: string): boolean;
  close(): void;
}

export interface UdpHandler {
  data(socket: UdpSocket, data: Buffer, port: number, address: string): void;
  drain?(socket: UdpSocket): void;
  /** Reports errors such as ICMP port unreachable. */
  error(error: Error): void;
}

/** Bun 1.4 passes only the error, although its types put the socket first. */
const errorFirst = (handler: UdpHandler) => ({
  ...handler,
  error: (...args: unknown[]) => handler.error(args.at(-1) as Error),
});

/** Binds a UDP socket. Port 0 picks a free one. */
export const bindUdp = ({ host, port }: HostPort, handler: UdpHandler): Promise<UdpSocket> =>
  runtime.udpSocket({ hostname: host, port, socket: errorFirst(handler) });

/** Opens a connected UDP socket on an ephemeral port. */
export async function connectUdp(
  to: HostPort,
  handler: UdpHandler,
): Promise<{ send(data: Uint8Array): boolean; close(): void }> {
  // Bun binds to IPv4 by default, which cannot reach an IPv6 peer.
  const hostname = to.host.includes(":") ? "::" : "0.0.0.0";
  return await runtime.udpSocket({
    hostname,
    connect: { hostname: to.host, port: to.port },
    socket: errorFirst(handler),
  });
}

export interface TcpSocket<T> {
  /** The caller's state for this connection. */
  data: T;
  /** Returns the number of bytes written. After a short write or -1, wait for `drain`. */
  write(data: Uint8Array): number;
  pause(): void;
  resume(): void;
  /** Closes after flushing. */
  end(): void;
  /** Closes immediately. */
  terminate(): void;
  readonly remoteAddress: string;
  /** Lets the process exit while the socket is open. */
  unref(): void;
  /** Sets the idle timeout, which calls the handler's `timeout`. */
  timeout(seconds: number): void;
}

export interface TcpHandler<T> {
  open(socket: TcpSocket<T>): void;
  data(socket: TcpSocket<T>, data: Buffer): void;
  drain?(socket: TcpSocket<T>): void;
  timeout?(socket: TcpSocket<T>): void;
  close(socket: TcpSocket<T>): void;
  error(socket: TcpSocket<T>, error: Error): void;
}

/**
 * Listens until close(), which also closes all connections. Throws an Error with a code, such as
 * EADDRINUSE.
 */
export function listenTcp<T>({ host, port }: HostPort, handler: TcpHandler<T>): { close(): void } {
  const listener = runtime.listen<T>({ hostname: host, port, socket: handler });
  return { close: () => listener.stop(true) };
}

export const connectTcp = <T>(
  { host, port }: HostPort,
  handler: TcpHandler<T>,
): Promise<TcpSocket<T>> => runtime.connect<T>({ hostname: host, port, socket: handler });

export interface ClientTls {
  /** The name to verify in the certificate. Default: the host. */
  serverName?: string;
  /** The CA bundle in PEM, which replaces the system's. */
  ca?: string;
  /** The client certificate, in PEM. */
  cert?: string;
  key?: string;
}

/**
 * Like connectTcp, with TLS. `open` is called after a successful handshake, and `error` after a
 * failed one.
 */
export const connectTls = <T>(
  { host, port }: HostPort,
  tls: ClientTls,
  { open, ...handler }: TcpHandler<T>,
): Promise<TcpSocket<T>> =>
  runtime.connect<T>({
    hostname: host,
    port,
    tls: { ...tls, ...tlsTrustOptions(tls.ca) },
    socket: {
      ...handler,
      open() {},
      handshake(socket, succeeded, error) {
        if (succeeded) open(socket);
        else handler.error(socket, error ?? new Error("the TLS handshake failed"));
      },
    },
  });
