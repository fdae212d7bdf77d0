import { checkSyscall, closeDescriptor, Errno, errno, libc, ptr, SystemError } from "../ffi.ts";

const AF_NETLINK = 16;
const SOCK_RAW = 3;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const NETLINK_ROUTE = 0;
const ENOBUFS = 105;

/**
 * Groups of rtnetlink(7): RTMGRP_LINK, NEIGH, IPV4_IFADDR, IPV4_ROUTE, IPV4_RULE, IPV6_IFADDR,
 * IPV6_ROUTE.
 */
const GROUPS = 0x1 | 0x4 | 0x10 | 0x40 | 0x80 | 0x100 | 0x400;

const RTM_NEWNEIGH = 28;
const RTM_DELNEIGH = 29;
const AF_BRIDGE = 7;
const NTF_SELF = 0x02;
const NUD_FAILED = 0x20;
const NUD_PERMANENT = 0x80;

/** Ignores dynamically learned neighbors, which change constantly. */
function isRelevant(message: Buffer): boolean {
  const type = message.readUInt16LE(4);
  if (type !== RTM_NEWNEIGH && type !== RTM_DELNEIGH) return true;
  // ndmsg: the family, three bytes, the link, the state, and flags.
  const [family, state, flags] = [
    message.readUInt8(16),
    message.readUInt16LE(24),
    message.readUInt8(26),
  ];
  if (family === AF_BRIDGE) return (flags & NTF_SELF) !== 0;
  // A deleted entry is reported in the FAILED state.
  return state === NUD_PERMANENT || (type === RTM_DELNEIGH && state === NUD_FAILED);
}

export class RouteEvents implements Disposable {
  readonly #fd: number;
  readonly #buffer = Buffer.alloc(65_536);
  readonly #ignoredPortId: number | undefined;

  /**
   * Listens in the calling thread's network namespace.
   * @param ignoredPortId the port ID of a netlink socket whose changes are ignored
   */
  constructor(ignoredPortId?: number) {
    this.#ignoredPortId = ignoredPortId;
    this.#fd = checkSyscall(
      libc().socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE),
      "socket",
    );
    const address = Buffer.alloc(12);
    address.writeUInt16LE(AF_NETLINK, 0);
    address.writeUInt32LE(GROUPS, 8);
    try {
      checkSyscall(libc().bind(this.#fd, ptr(address), address.length), "bind to rtnetlink");
    } catch (error) {
      closeDescriptor(this.#fd);
      throw error;
    }
  }

  /** Whether anything has changed since the last call. */
  changed(): boolean {
    let found = false;
    for (;;) {
      const length = libc().read(this.#fd, ptr(this.#buffer), BigInt(this.#buffer.length));
      if (length < 0) {
        const code = errno();
        if (code === Errno.EAGAIN) return found;
        if (code === Errno.EINTR) continue;
        // ENOBUFS means that notifications were lost.
        if (code !== ENOBUFS) throw new SystemError("read of rtnetlink", code);
        found = true;
        continue;
      }
      for (let at = 0; at + 16 <= length && !found;) {
        const size = this.#buffer.readUInt32LE(at);
        found =
          this.#buffer.readUInt32LE(at + 12) !== this.#ignoredPortId &&
          isRelevant(this.#buffer.subarray(at, at + size));
        at += Math.max(16, (size + 3) & ~3);
      }
    }
  }

  [Symbol.dispose](): void {
    closeDescriptor(this.#fd);
  }
}
