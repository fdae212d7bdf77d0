// Sockets to the kernel's netfilter (netlink(7)). Closing one takes until the kernel
// has forgotten all that was deleted before, tens of milliseconds on a busy machine, and
// holds back every change of nftables in the namespace. So a socket stays open while it
// is used, and whoever closes it at last is not the thread that has other things to do.
import { close, readlinkSync } from "node:fs";
import { check, libc } from "../ffi.ts";

const AF_NETLINK = 16;
const SOCK_RAW = 3;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const NETLINK_NETFILTER = 12;

/** Milliseconds without a use after which a socket goes: it keeps its network namespace alive. */
const IDLE = 1000;

interface Socket {
  fd: number;
  idle: ReturnType<typeof setTimeout>;
}

/** By network namespace, as the system names it. */
const sockets = new Map<string, Socket>();

function open(namespace: string): Socket {
  const fd = check(libc().socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_NETFILTER), "socket");
  const socket = { fd, idle: setTimeout(() => drop(namespace), IDLE) };
  socket.idle.unref();
  sockets.set(namespace, socket);
  return socket;
}

function drop(namespace: string): void {
  const socket = sockets.get(namespace);
  if (!socket) return;
  sockets.delete(namespace);
  clearTimeout(socket.idle);
  // Nothing can be done about a failure, and none is known.
  close(socket.fd, () => undefined);
}

/**
 * Asks or tells the kernel something in the network namespace of the calling thread.
 * @param use gets a socket that doesn't block, and reads all that it has asked for: the kernel has answered when a write returns
 */
export function withNetfilter<R>(use: (fd: number) => R): R {
  const namespace = readlinkSync("/proc/thread-self/ns/net");
  const socket = sockets.get(namespace) ?? open(namespace);
  try {
    const result = use(socket.fd);
    socket.idle.refresh();
    return result;
  } catch (error) {
    // It may have answers that nobody has read.
    drop(namespace);
    throw error;
  }
}
