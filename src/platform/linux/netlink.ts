import { checkSyscall, closeDescriptor, Errno, errno, libc, ptr, SystemError } from "../ffi.ts";

const AF_NETLINK = 16;
const SOCK_RAW = 3;
const SOCK_CLOEXEC = 0o2000000;
const NETLINK_ROUTE = 0;
export const NETLINK_GENERIC = 16;
const SOL_NETLINK = 270;
const NETLINK_GET_STRICT_CHK = 12;
const SOL_SOCKET = 1;
const SO_SNDBUFFORCE = 32;
const SO_RCVBUFFORCE = 33;

const NLMSG_ERROR = 2;
const NLMSG_DONE = 3;
const NLM_F_REQUEST = 1;
const NLM_F_ACK = 4;
const NLM_F_DUMP = 0x300;
/** The length of a message's header. */
const HEADER_SIZE = 16;
const SOCKET_BUFFER_SIZE = 4 << 20;

export interface Request {
  type: number;
  flags: number;
  /** The message payload, without the nlmsghdr. */
  body: Uint8Array;
}

export interface Reply {
  type: number;
  body: Buffer;
}

/** Encodes an attribute, padded to a multiple of four bytes. */
export function attribute(type: number, ...values: Uint8Array[]): Buffer {
  const length = values.reduce((sum, value) => sum + value.length, 4);
  const bytes = Buffer.alloc((length + 3) & ~3);
  bytes.writeUInt16LE(length, 0);
  bytes.writeUInt16LE(type, 2);
  let at = 4;
  for (const value of values) {
    bytes.set(value, at);
    at += value.length;
  }
  return bytes;
}

export class Netlink implements Disposable {
  readonly #fd: number;
  readonly #buffer = Buffer.alloc(1 << 18);
  #sequence = 0;

  /** Opens a socket in the calling thread's network namespace. */
  constructor(protocol: number = NETLINK_ROUTE) {
    this.#fd = checkSyscall(libc().socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol), "socket");
    const set = (level: number, option: number, value: number) =>
      libc().setsockopt(this.#fd, level, option, ptr(Int32Array.of(value)), 4);
    // Older kernels ignore dump filters, so callers must filter too.
    set(SOL_NETLINK, NETLINK_GET_STRICT_CHK, 1);
    for (const option of [SO_SNDBUFFORCE, SO_RCVBUFFORCE])
      set(SOL_SOCKET, option, SOCKET_BUFFER_SIZE);
  }

  /** The netlink port ID, which identifies this socket's changes in notifications. */
  get portId(): number {
    const address = Buffer.alloc(12);
    checkSyscall(
      libc().getsockname(this.#fd, ptr(address), ptr(Uint32Array.of(address.length))),
      "getsockname",
    );
    return address.readUInt32LE(4);
  }

  /**
   * Applies independent changes, up to a few megabytes in total.
   * @returns the errno of each failed request, by index
   */
  applyBatch(requests: readonly Request[]): Map<number, number> {
    const failed = new Map<number, number>();
    if (requests.length === 0) return failed;
    const first = this.#sequence + 1;
    // Errors are always reported, so only the last request needs an ACK to mark the end.
    this.#send(
      requests.map((r, i) =>
        i === requests.length - 1 ? { ...r, flags: r.flags | NLM_F_ACK } : r,
      ),
    );
    this.#receive((type, sequence, body) => {
      if (type !== NLMSG_ERROR) return false;
      const code = -body.readInt32LE(0);
      if (code !== 0) failed.set(sequence - first, code);
      return sequence === this.#sequence;
    });
    return failed;
  }

  /** Gets one object, or undefined if the kernel returns an error. */
  get(request: Request): Reply | undefined {
    this.#send([request]);
    let reply: Reply | undefined;
    this.#receive((type, sequence, body) => {
      if (sequence !== this.#sequence) return false;
      if (type !== NLMSG_ERROR) reply = { type, body: Buffer.from(body) };
      return true;
    });
    return reply;
  }

  /** Dumps objects. Each body is valid only during the callback. */
  dump(request: Request, handle: (reply: Reply) => void): void {
    this.#send([{ ...request, flags: request.flags | NLM_F_DUMP }]);
    this.#receive((type, sequence, body) => {
      if (sequence !== this.#sequence) return false;
      if (type === NLMSG_ERROR && body.readInt32LE(0) !== 0)
        throw new SystemError("listing of rtnetlink", -body.readInt32LE(0));
      if (type === NLMSG_DONE || type === NLMSG_ERROR) return true;
      handle({ type, body });
      return false;
    });
  }

  #send(requests: readonly Request[]): void {
    const messages = Buffer.alloc(
      requests.reduce((sum, { body }) => sum + ((HEADER_SIZE + body.length + 3) & ~3), 0),
    );
    let at = 0;
    for (const { type, flags, body } of requests) {
      messages.writeUInt32LE(HEADER_SIZE + body.length, at);
      messages.writeUInt16LE(type, at + 4);
      messages.writeUInt16LE(flags | NLM_F_REQUEST, at + 6);
      this.#sequence = (this.#sequence + 1) >>> 0;
      messages.writeUInt32LE(this.#sequence, at + 8);
      messages.set(body, at + HEADER_SIZE);
      at += (HEADER_SIZE + body.length + 3) & ~3;
    }
    checkSyscall(
      libc().write(this.#fd, ptr(messages), BigInt(messages.length)),
      "write to rtnetlink",
    );
  }

  /** Reads replies until `handle` returns true. */
  #receive(handle: (type: number, sequence: number, body: Buffer) => boolean): void {
    for (let done = false; !done;) {
      const length = libc().read(this.#fd, ptr(this.#buffer), BigInt(this.#buffer.length));
      if (length === -1) {
        if (errno() === Errno.EINTR) continue;
        throw new SystemError("read of rtnetlink", errno());
      }
      for (let at = 0; at + HEADER_SIZE <= length;) {
        const size = this.#buffer.readUInt32LE(at);
        const body = this.#buffer.subarray(at + HEADER_SIZE, at + size);
        if (handle(this.#buffer.readUInt16LE(at + 4), this.#buffer.readUInt32LE(at + 8), body))
          done = true;
        at += Math.max(HEADER_SIZE, (size + 3) & ~3);
      }
    }
  }

  [Symbol.dispose](): void {
    closeDescriptor(this.#fd);
  }
}
