// A Unix datagram socket like systemd's NOTIFY_SOCKET. Bun has no API for one.
import { dlopen, FFIType as T } from "bun:ffi";
import { closeSync } from "node:fs";

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const MSG_DONTWAIT = 0x40;

export interface Datagrams extends Disposable {
  /** Returns the oldest unread datagram, if any. */
  next(): string | undefined;
}

/** @param name a socket path, or an abstract socket name that starts with a NUL byte */
export function listenDatagrams(name: string): Datagrams {
  const { symbols: libc } = dlopen("libc.so.6", {
    socket: { args: [T.i32, T.i32, T.i32], returns: T.i32 },
    bind: { args: [T.i32, T.ptr, T.u32], returns: T.i32 },
    recv: { args: [T.i32, T.ptr, T.u64, T.i32], returns: T.i64 },
  });
  const fd = libc.socket(AF_UNIX, SOCK_DGRAM, 0);
  const address = Buffer.concat([Buffer.from([AF_UNIX, 0]), Buffer.from(name)]);
  if (fd < 0 || libc.bind(fd, address, address.length) !== 0)
    throw new Error(`can't listen at ${name}`);
  const into = Buffer.alloc(256);
  return {
    next() {
      const n = Number(libc.recv(fd, into, into.length, MSG_DONTWAIT));
      return n < 0 ? undefined : into.subarray(0, n).toString();
    },
    [Symbol.dispose]: () => closeSync(fd),
  };
}
