import { checkSyscall, closeDescriptor, Errno, errno, libc, ptr, SystemError } from "../../ffi.ts";
import { pollUntil } from "../../time/wait.ts";
import {
  type Call,
  decode,
  encode,
  type Message,
  type OutgoingMessage,
  type Value,
} from "./messages.ts";

const AF_UNIX = 1;
const SOCK_STREAM = 1;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const MSG_DONTWAIT = 0x40;
const MSG_CMSG_CLOEXEC = 0x40000000;
const SOL_SOCKET = 1;
const SCM_RIGHTS = 1;

/** The poll interval and timeout for a reply, in milliseconds. */
const POLL_INTERVAL = 2;
const TIMEOUT = 10_000;

const BUS = "org.freedesktop.DBus";

/** The path of the system bus. Throws if its address is not a socket file. */
export function systemBusPath(): string {
  const address = process.env.DBUS_SYSTEM_BUS_ADDRESS ?? "unix:path=/run/dbus/system_bus_socket";
  const path = /(?:^|;)unix:path=([^,;]+)/.exec(address)?.[1];
  if (!path) throw new Error(`DBUS_SYSTEM_BUS_ADDRESS has no unix:path=…: ${address}`);
  return decodeURIComponent(path);
}

/** A struct mmsghdr for one message, with a control buffer for SCM_RIGHTS. */
class Mmsghdr {
  readonly #header = Buffer.alloc(64);
  readonly #vector = new BigUint64Array(2);
  readonly #control = Buffer.alloc(64);
  readonly bytes: Buffer;

  constructor(bytes: Buffer, fds: readonly number[] | undefined) {
    this.bytes = bytes;
    this.#vector.set([BigInt(ptr(bytes)), BigInt(bytes.length)]);
    this.#header.writeBigUInt64LE(BigInt(ptr(this.#vector)), 16);
    this.#header.writeBigUInt64LE(1n, 24);
    if (fds?.length === 0) return;
    this.#header.writeBigUInt64LE(BigInt(ptr(this.#control)), 32);
    this.#header.writeBigUInt64LE(BigInt(fds ? 16 + 4 * fds.length : this.#control.length), 40);
    if (!fds) return;
    this.#control.writeBigUInt64LE(BigInt(16 + 4 * fds.length), 0);
    this.#control.writeInt32LE(SOL_SOCKET, 8);
    this.#control.writeInt32LE(SCM_RIGHTS, 12);
    for (const [i, fd] of fds.entries()) this.#control.writeInt32LE(fd, 16 + 4 * i);
  }

  get pointer() {
    return ptr(this.#header);
  }

  get received(): Buffer {
    return this.bytes.subarray(0, this.#header.readUInt32LE(56));
  }

  get fds(): number[] {
    if (this.#header.readBigUInt64LE(40) === 0n) return [];
    const count = (Number(this.#control.readBigUInt64LE(0)) - 16) / 4;
    return Array.from({ length: count }, (_, i) => this.#control.readInt32LE(16 + 4 * i));
  }
}

export interface ReceivedMessage extends Message {
  /** The received file descriptors. The caller closes them. */
  fds: number[];
}

export class Bus implements Disposable {
  readonly #fd: number;
  #readBuffer = Buffer.alloc(0);
  #fds: number[] = [];
  readonly #signals: ReceivedMessage[] = [];
  #serial = 0;

  private constructor(fd: number) {
    this.#fd = fd;
  }

  /** Connects and authenticates as this process's user. */
  static async connect(path: string): Promise<Bus> {
    const address = Buffer.concat([Buffer.of(AF_UNIX, 0), Buffer.from(`${path}\0`)]);
    const fd = checkSyscall(
      libc().socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
      "socket",
    );
    const bus = new Bus(fd);
    try {
      checkSyscall(libc().connect(fd, ptr(address), address.length), `connect ${path}`);
      const user = Buffer.from(String(process.getuid?.() ?? 0)).toString("hex");
      bus.#write(Buffer.from(`\0AUTH EXTERNAL ${user}\r\n`));
      await bus.#expectLine("OK");
      bus.#write(Buffer.from("NEGOTIATE_UNIX_FD\r\n"));
      await bus.#expectLine("AGREE_UNIX_FD");
      bus.#write(Buffer.from("BEGIN\r\n"));
      await bus.call({
        destination: BUS,
        path: "/org/freedesktop/DBus",
        interface: BUS,
        member: "Hello",
      });
      return bus;
    } catch (error) {
      bus[Symbol.dispose]();
      throw error;
    }
  }

  async #expectLine(expected: string): Promise<void> {
    await this.#pollUntil(() => this.#readBuffer.includes("\r\n") || undefined);
    const end = this.#readBuffer.indexOf("\r\n");
    const line = this.#readBuffer.toString("utf8", 0, end);
    this.#readBuffer = this.#readBuffer.subarray(end + 2);
    if (!line.startsWith(expected))
      throw new Error(`the message bus rejected authentication: ${line}`);
  }

  #write(bytes: Buffer, fds: readonly number[] = []): void {
    const sent = libc().sendmmsg(this.#fd, new Mmsghdr(bytes, fds).pointer, 1, MSG_DONTWAIT);
    checkSyscall(sent, "write to the message bus");
  }

  /** Reads all available data. Throws if the bus has closed the connection. */
  #read(): void {
    for (;;) {
      const mmsghdr = new Mmsghdr(Buffer.alloc(65_536), undefined);
      if (
        libc().recvmmsg(this.#fd, mmsghdr.pointer, 1, MSG_DONTWAIT | MSG_CMSG_CLOEXEC, null) < 0
      ) {
        if (errno() === Errno.EINTR) continue;
        if (errno() === Errno.EAGAIN) return;
        throw new SystemError("read of the message bus", errno());
      }
      this.#fds.push(...mmsghdr.fds);
      if (mmsghdr.received.length === 0)
        throw new Error("the message bus has closed the connection");
      this.#readBuffer = Buffer.concat([this.#readBuffer, mmsghdr.received]);
    }
  }

  async #pollUntil<T>(find: () => T | undefined): Promise<T> {
    const poll = () => {
      this.#read();
      return find();
    };
    const found = await pollUntil(poll, { interval: POLL_INTERVAL, timeout: TIMEOUT });
    if (found === undefined) throw new Error("the message bus is not responding");
    return found;
  }

  /** The next complete message. */
  #next(): ReceivedMessage | undefined {
    const found = decode(this.#readBuffer);
    if (!found) return undefined;
    this.#readBuffer = this.#readBuffer.subarray(found.length);
    return { ...found.message, fds: this.#fds.splice(0, found.message.fdCount) };
  }

  /** Sends a message without waiting for a reply, and returns its serial. */
  send(message: OutgoingMessage, fds: readonly number[] = []): number {
    const serial = ++this.#serial;
    this.#write(encode(serial, { ...message, fdCount: fds.length }), fds);
    return serial;
  }

  /**
   * Calls a method and returns the reply's values, or its file descriptors if it has any. Rejects
   * on an error reply.
   */
  async call(call: Call): Promise<Value[]> {
    const serial = this.send({ type: "call", ...call });
    const reply = await this.#pollUntil(() => {
      for (let message = this.#next(); message; message = this.#next()) {
        if (message.replySerial === serial) return message;
        this.#signals.push(message);
      }
      return undefined;
    });
    if (reply.type === "error")
      throw new Error(`${call.member}: ${reply.values[0] ?? reply.error}`);
    return reply.fds.length > 0 ? reply.fds : reply.values;
  }

  /** Subscribes to the signals that a match rule selects. */
  async subscribe(rule: string): Promise<void> {
    const bus = { destination: BUS, path: "/org/freedesktop/DBus", interface: BUS };
    await this.call({ ...bus, member: "AddMatch", signature: "s", arguments: [rule] });
  }

  /**
   * Returns the signals and method calls received since the last call. Throws if the bus has
   * closed.
   */
  received(): ReceivedMessage[] {
    this.#read();
    for (let message = this.#next(); message; message = this.#next()) this.#signals.push(message);
    return this.#signals.splice(0);
  }

  [Symbol.dispose](): void {
    for (const fd of this.#fds.splice(0)) closeDescriptor(fd);
    closeDescriptor(this.#fd);
  }
}
