// Callback-based UDP and TCP sockets, without streams.

import type {
  ConnectedUdpSocket,
  HostPort,
  Socket,
  UdpHandler,
  UdpSocket,
} from "./runtime/model/sockets.ts";
import { runtime } from "./runtime/runtime.ts";
import { connectSocket } from "./runtime/verified-socket.ts";
import { tlsTrustOptions } from "./tls-trust.ts";

export type { HostPort, UdpHandler, UdpSocket };

/** Binds a UDP socket. Port 0 picks a free one. */
export const bindUdp = (at: HostPort, handler: UdpHandler): Promise<UdpSocket> =>
  runtime.bindUdp(at, handler);

/** Opens a connected UDP socket on an ephemeral port. */
export const connectUdp = (
  to: HostPort,
  handler: UdpHandler<ConnectedUdpSocket>,
): Promise<ConnectedUdpSocket> => runtime.connectUdp(to, handler);

export type TcpSocket<T> = Socket<T>;

export interface TcpHandler<T> {
  open(socket: TcpSocket<T>): void;
  data(socket: TcpSocket<T>, data: Uint8Array): void;
  drain?(socket: TcpSocket<T>): void;
  timeout?(socket: TcpSocket<T>): void;
  close(socket: TcpSocket<T>): void;
  error(socket: TcpSocket<T>, error: Error): void;
}

/**
 * Listens until close(), which also closes all connections. Throws an Error with a code, such as
 * EADDRINUSE.
 */
export function listenTcp<T>(at: HostPort, handler: TcpHandler<T>): { close(): void } {
  const listener = runtime.listen(at, handler);
  return { close: () => listener.stop(true) };
}

export const connectTcp = <T>(
  { host, port }: HostPort,
  handler: TcpHandler<T>,
): Promise<TcpSocket<T>> => runtime.connect({ host, port }, handler);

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
 * Like connectTcp, with TLS. `open` is called after a successful handshake. A failed one calls
 * `error`, or rejects.
 */
export const connectTls = <T>(
  { host, port }: HostPort,
  tls: ClientTls,
  { open, ...handler }: TcpHandler<T>,
): Promise<TcpSocket<T>> =>
  connectSocket<T>(
    { host, port },
    {
      ...handler,
      open() {},
      handshake(socket, succeeded, error) {
        if (succeeded) open(socket);
        else handler.error(socket, error ?? new Error("the TLS handshake failed"));
      },
    },
    { ...tls, ...tlsTrustOptions(tls.ca) },
  );
