// TCP options for BGP: MD5 signatures (RFC 2385), a source address, and TTL security (GTSM, RFC
// 5082).

import { setTimeout as delay } from "node:timers/promises";
import { checkSyscall, closeDescriptor, Errno, errno, libc, ptr, SystemError } from "../ffi.ts";
import { runtime } from "../runtime/runtime.ts";
import type { TcpHandler, TcpSocket } from "../sockets.ts";
import { socketAddress } from "./datagram-socket.ts";

const SOCK_STREAM = 1;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const IPPROTO_IP = 0;
const IPPROTO_TCP = 6;
const IPPROTO_IPV6 = 41;
const TCP_MD5SIG = 14;
/**
 * The setsockopt level and options for each address length: IP_TTL and IP_MINTTL, or
 * IPV6_UNICAST_HOPS and IPV6_MINHOPCOUNT.
 */
const hopOptions = { 4: [IPPROTO_IP, 2, 21], 16: [IPPROTO_IPV6, 16, 73] } as const;
/** Sending with the maximum TTL lets the receiver count the hops. */
const MAX_TTL = 255;

export interface PeerOptions {
  /** The TCP MD5 key that signs every segment, of up to 80 bytes. */
  password?: string;
  /** Hops to the peer: packets from farther away are dropped. */
  hops?: number;
}

/** A connected or listening socket. */
interface Descriptor {
  readonly fd: number;
}

/** struct tcp_md5sig of linux/tcp.h. */
const md5sig = { size: 216, length: 130, key: 136, maxKey: 80 } as const;

/** Sets or removes the MD5 key for a peer. On a listener, it applies to future connections. */
export function setTcpMd5Key({ fd }: Descriptor, ip: Uint8Array, password = ""): void {
  const key = Buffer.from(password);
  if (key.length > md5sig.maxKey)
    throw new RangeError(`a password may be at most ${md5sig.maxKey} bytes long`);
  const value = Buffer.alloc(md5sig.size);
  socketAddress(ip, 0).copy(value);
  value.writeUInt16LE(key.length, md5sig.length);
  key.copy(value, md5sig.key);
  const result = libc().setsockopt(fd, IPPROTO_TCP, TCP_MD5SIG, ptr(value), value.length);
  // Removing a key that does not exist is fine.
  if (result === -1 && !(key.length === 0 && errno() === Errno.ENOENT))
    throw new SystemError("TCP_MD5SIG", errno());
}

/** Accepts packets only from peers at most `hops` away. */
export function setTtlSecurity({ fd }: Descriptor, ip: Uint8Array, hops: number): void {
  const [level, sendTtl, minTtl] = hopOptions[ip.length as 4 | 16];
  const set = (option: number, value: number) =>
    checkSyscall(libc().setsockopt(fd, level, option, ptr(Int32Array.of(value)), 4), "TTL");
  set(sendTtl, MAX_TTL);
  set(minTtl, MAX_TTL + 1 - hops);
}

/** Sends with a TTL of 255. A listener needs this for its SYN-ACKs to reach GTSM peers. */
export function sendWithMaxTtl({ fd }: Descriptor, addressLength: 4 | 16): void {
  const [level, sendTtl] = hopOptions[addressLength];
  checkSyscall(libc().setsockopt(fd, level, sendTtl, ptr(Int32Array.of(MAX_TTL)), 4), "TTL");
}

export interface ConnectOptions extends PeerOptions {
  to: Uint8Array;
  port: number;
  /** The source address. If omitted, the kernel chooses it. */
  from?: Uint8Array;
  signal: AbortSignal;
}

/** The initial and maximum poll interval for a pending connect, in milliseconds. */
const poll = [1, 50] as const;

/** Connects. Rejects with a SystemError, or when the signal is aborted. */
export async function connectPeer<T>(
  o: ConnectOptions,
  handler: TcpHandler<T>,
): Promise<TcpSocket<T>> {
  const address = socketAddress(o.to, o.port);
  const fd = checkSyscall(
    libc().socket(address.readUInt16LE(0), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
    "socket",
  );
  try {
    if (o.password) setTcpMd5Key({ fd }, o.to, o.password);
    if (o.hops) setTtlSecurity({ fd }, o.to, o.hops);
    if (o.from) {
      const from = socketAddress(o.from, 0);
      checkSyscall(libc().bind(fd, ptr(from), from.length), "bind");
    }
    // Repeating connect(2) returns the result of the first call.
    for (
      let wait: number = poll[0];
      libc().connect(fd, ptr(address), address.length) !== 0;
      wait = Math.min(poll[1], wait * 2)
    ) {
      const code = errno();
      if (code === Errno.EISCONN) break;
      if (code !== Errno.EINPROGRESS && code !== Errno.EALREADY)
        throw new SystemError("connect", code);
      await delay(wait, undefined, { signal: o.signal });
    }
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
  return await runtime.connect({ fd }, handler);
}

export interface PeerListener extends Disposable {
  readonly fd: number;
  readonly port: number;
}

/** Listens on one address family. Throws an Error with a code, such as EADDRINUSE. */
export function listenForPeers<T>(
  host: string,
  port: number,
  handler: TcpHandler<T>,
): PeerListener {
  const listener = runtime.listen({ host, port }, handler, { ipv6Only: host.includes(":") });
  return { fd: listener.fd, port: listener.port, [Symbol.dispose]: () => listener.stop(true) };
}
