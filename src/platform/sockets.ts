// Sockets for single messages: UDP, and TCP without streams around it.

import { trusting } from "./crypto/trust.ts";
import { runtime } from "./runtime/runtime.ts";

/** An address of this machine, or of another one. */
export interface HostPort {
  host: string;
  port: number;
}

export interface UdpSocket {
  readonly port: number;
  /** False where it takes no more for now: `drain` tells when it does. Throws what came of an earlier datagram, and has not sent this one then. */
  send(data: Uint8Array, port: number, address: string): boolean;
  close(): void;
}

export interface UdpHandler {
  data(socket: UdpSocket, data: Buffer, port: number, address: string): void;
  drain?(socket: UdpSocket): void;
  /** Such as that nobody listens where a datagram went. */
  error(error: Error): void;
}

/** Bun 1.4 hands the error alone, where its types say that the socket comes first. */
const errorFirst = (handler: UdpHandler) => ({
  ...handler,
  error: (...args: unknown[]) => handler.error(args.at(-1) as Error),
});

/** Receives datagrams at an address of this machine; port 0 takes a free one. */
export const bindUdp = ({ host, port }: HostPort, handler: UdpHandler): Promise<UdpSocket> =>
  runtime.udpSocket({ hostname: host, port, socket: errorFirst(handler) });

/** A socket from a fresh port to one other, from which alone it receives. */
export async function connectUdp(to: HostPort, handler: UdpHandler): Promise<{ send(data: Uint8Array): boolean; close(): void }> {
  // Bound to an IPv4 address unless told otherwise, from which no IPv6 one is reached.
  const hostname = to.host.includes(":") ? "::" : "0.0.0.0";
  return await runtime.udpSocket({ hostname, connect: { hostname: to.host, port: to.port }, socket: errorFirst(handler) });
}

export interface TcpSocket<T> {
  /** Whatever belongs to the connection. */
  data: T;
  /** How many bytes it took; fewer than all, or -1, until `drain`. */
  write(data: Uint8Array): number;
  /** Reads no more until `resume`. */
  pause(): void;
  resume(): void;
  /** Ends it after what was written. */
  end(): void;
  /** Ends it at once. */
  terminate(): void;
  /** The other end's. */
  readonly remoteAddress: string;
  /** Lets the process end while it is open. */
  unref(): void;
  /** Calls `timeout` after so many seconds without traffic. */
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

/** Takes connections until it is closed, which ends them too. Throws an Error with a code, such as EADDRINUSE. */
export function listenTcp<T>({ host, port }: HostPort, handler: TcpHandler<T>): { close(): void } {
  const listener = runtime.listen<T>({ hostname: host, port, socket: handler });
  return { close: () => listener.stop(true) };
}

export const connectTcp = <T>({ host, port }: HostPort, handler: TcpHandler<T>): Promise<TcpSocket<T>> =>
  runtime.connect<T>({ hostname: host, port, socket: handler });

export interface ClientTls {
  /** What the certificate has to be for; the host without. */
  serverName?: string;
  /** PEM of the authorities that may have signed it, in place of the system's. */
  ca?: string;
  /** PEM, for servers that ask who comes. */
  cert?: string;
  key?: string;
}

/** As connectTcp, and TLS on top. `open` is called when the server has shown its certificate, `error` for one that doesn't hold. */
export const connectTls = <T>({ host, port }: HostPort, tls: ClientTls, { open, ...handler }: TcpHandler<T>): Promise<TcpSocket<T>> =>
  runtime.connect<T>({
    hostname: host,
    port,
    tls: { ...tls, ...trusting(tls.ca) },
    socket: {
      ...handler,
      open() {},
      handshake(socket, isGood, error) {
        if (isGood) open(socket);
        else handler.error(socket, error ?? new Error("the TLS handshake failed"));
      },
    },
  });
