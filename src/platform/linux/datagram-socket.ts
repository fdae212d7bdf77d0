import { checkSyscall, closeDescriptor, Errno, errno, libc, ptr, SystemError } from "../ffi.ts";

const AF_INET = 2;
const AF_INET6 = 10;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0o2000000;
const SOL_SOCKET = 1;
const SO_SNDBUFFORCE = 32;
const SO_RCVBUFFORCE = 33;
const SOL_UDP = 17;
const UDP_SEGMENT = 103;
const UDP_GRO = 104;

/** A sockaddr_in or sockaddr_in6. @param ip 4 or 16 bytes */
export function socketAddress(ip: Uint8Array, port: number): Buffer {
  const v4 = ip.length === 4;
  const address = Buffer.alloc(v4 ? 16 : 28);
  address.writeUInt16LE(v4 ? AF_INET : AF_INET6, 0);
  address.writeUInt16BE(port, 2);
  address.set(ip, v4 ? 4 : 8);
  return address;
}

export interface DatagramSocket {
  /** Blocking, unless a call passes MSG_DONTWAIT. */
  fd: number;
  port: number;
  /** Whether the socket supports UDP_SEGMENT (GSO). */
  supportsGso: boolean;
}

/**
 * Binds a socket in the calling thread's network namespace. Throws an Error with a code, such as
 * EADDRINUSE.
 * @param buffer the size of the send and receive buffers
 * @param offload enable GSO and GRO if the kernel supports them
 */
export function openDatagramSocket(
  address: Buffer,
  buffer: number,
  offload: boolean,
): DatagramSocket {
  const fd = checkSyscall(
    libc().socket(address.readUInt16LE(0), SOCK_DGRAM | SOCK_CLOEXEC, 0),
    "socket",
  );
  const set = (level: number, option: number, value: number) =>
    libc().setsockopt(fd, level, option, ptr(Int32Array.of(value)), 4) === 0;
  try {
    for (const option of [SO_SNDBUFFORCE, SO_RCVBUFFORCE]) set(SOL_SOCKET, option, buffer);
    const supportsGso = offload && set(SOL_UDP, UDP_SEGMENT, 0);
    if (offload) set(SOL_UDP, UDP_GRO, 1);
    if (libc().bind(fd, ptr(address), address.length) === -1) {
      const [code, port] = [errno(), address.readUInt16BE(2)];
      if (code === Errno.EADDRINUSE)
        throw Object.assign(new Error(`UDP port ${port} is in use by another program`), {
          code: "EADDRINUSE",
        });
      throw new SystemError(`bind to UDP port ${port}`, code);
    }
    const bound = Buffer.alloc(28);
    checkSyscall(
      libc().getsockname(fd, ptr(bound), ptr(Uint32Array.of(bound.length))),
      "getsockname",
    );
    return { fd, port: bound.readUInt16BE(2), supportsGso };
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}
