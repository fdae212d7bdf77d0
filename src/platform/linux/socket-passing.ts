// Passes open descriptors to another process, in datagrams on a Unix socket (SCM_RIGHTS in unix(7)).
import { rmSync } from "node:fs";
import { addressOf, checkSyscall, closeDescriptor, libc, ptr } from "../ffi.ts";

const AF_UNIX = 1;
/** SOCK_DGRAM, SOCK_NONBLOCK and SOCK_CLOEXEC. */
const SOCKET_TYPE = 2 | 0o4000 | 0o2000000;
const SOL_SOCKET = 1;
const SCM_RIGHTS = 1;
const MSG_CMSG_CLOEXEC = 0x40000000;
/** The size of struct cmsghdr. */
const CONTROL_HEADER = 16;
const MAX_NAMES_SIZE = 32_768;

/** The most descriptors in one datagram. The kernel's limit is 253. */
export const MAX_PASSED = 200;

/** The engine does not move the bytes of an ArrayBuffer, so structures can hold their address. */
const allocate = (size: number): Buffer => Buffer.from(new ArrayBuffer(size));

function unixAddress(path: string): Buffer {
  const bytes = Buffer.from(path);
  if (bytes.length > 107) throw new Error(`socket path is longer than 107 bytes: ${path}`);
  return Buffer.concat([Buffer.of(AF_UNIX, 0), bytes, Buffer.of(0)]);
}

/** A struct msghdr, followed by its iovec, control data and payload. */
class Message {
  readonly bytes: Buffer;
  readonly control: Buffer;
  readonly payload: Buffer;

  constructor(descriptors: number, payloadSize: number) {
    const vectorAt = 56;
    const controlAt = vectorAt + 16;
    const payloadAt = controlAt + CONTROL_HEADER + 8 * Math.ceil(descriptors / 2);
    this.bytes = allocate(payloadAt + payloadSize);
    this.control = this.bytes.subarray(controlAt, payloadAt);
    this.payload = this.bytes.subarray(payloadAt);
    const base = addressOf(this.bytes);
    const header = [0, 0, base + vectorAt, 1, base + controlAt, this.control.length, 0];
    const words = [...header, base + payloadAt, payloadSize];
    for (const [i, word] of words.entries()) this.bytes.writeBigUInt64LE(BigInt(word), 8 * i);
  }
}

/**
 * Sends copies of descriptors to a `DescriptorInbox`. Throws a SystemError if there is none.
 * @param descriptors at most MAX_PASSED, by names without spaces
 */
export function sendDescriptors(path: string, descriptors: ReadonlyMap<string, number>): void {
  const names = [...descriptors.keys()].join(" ");
  const { bytes, control, payload } = new Message(descriptors.size, Buffer.byteLength(names));
  payload.write(names);
  control.writeUInt32LE(CONTROL_HEADER + 4 * descriptors.size, 0);
  control.writeInt32LE(SOL_SOCKET, 8);
  control.writeInt32LE(SCM_RIGHTS, 12);
  for (const [i, fd] of [...descriptors.values()].entries())
    control.writeInt32LE(fd, CONTROL_HEADER + 4 * i);
  const address = unixAddress(path);
  const socket = checkSyscall(libc().socket(AF_UNIX, SOCKET_TYPE, 0), "socket");
  try {
    checkSyscall(libc().connect(socket, ptr(address), address.length), `connect ${path}`);
    checkSyscall(libc().sendmsg(socket, ptr(bytes), 0), `sendmsg ${path}`);
  } finally {
    closeDescriptor(socket);
  }
}

export class DescriptorInbox implements Disposable {
  readonly #socket = checkSyscall(libc().socket(AF_UNIX, SOCKET_TYPE, 0), "socket");

  /** Replaces the file at `path`. */
  constructor(path: string) {
    const address = unixAddress(path);
    rmSync(path, { force: true });
    checkSyscall(libc().bind(this.#socket, ptr(address), address.length), `bind ${path}`);
  }

  /** Returns the names and descriptors that have arrived. The caller must close them. */
  take(): [name: string, fd: number][] {
    const received: [string, number][] = [];
    for (;;) {
      const { bytes, control, payload } = new Message(MAX_PASSED, MAX_NAMES_SIZE);
      const length = libc().recvmsg(this.#socket, ptr(bytes), MSG_CMSG_CLOEXEC);
      if (length < 0) return received;
      const names = payload.toString("utf8", 0, length).split(" ");
      // There are fewer descriptors than names if this process may open no more.
      const count = (control.readUInt32LE(0) - CONTROL_HEADER) / 4;
      for (let i = 0; i < count; i++)
        received.push([names[i] ?? "", control.readInt32LE(CONTROL_HEADER + 4 * i)]);
    }
  }

  [Symbol.dispose](): void {
    closeDescriptor(this.#socket);
  }
}
