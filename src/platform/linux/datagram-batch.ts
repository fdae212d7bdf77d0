// Many datagrams in one system call: those that came to a socket, and an answer to each.
import { Errno, errno, libc, ptr } from "../ffi.ts";

/** struct mmsghdr: msghdr, and how long the datagram is. */
const HEADER = 64;
const LENGTH = 56;
const ADDRESS = 28;
const MSG_DONTWAIT = 0x40;
/** Calls for one datagram: each can be told of one that came to nothing before. */
const TRIES = 3;

/** Places for datagrams, with the addresses of who they are from or for. */
class Places {
  readonly bytes: Buffer;
  readonly addresses: Buffer;
  readonly #headers: Buffer;
  readonly #vectors: BigUint64Array;
  readonly #size: number;

  constructor(count: number, size: number) {
    this.#size = size;
    this.bytes = Buffer.alloc(count * size);
    this.addresses = Buffer.alloc(count * ADDRESS);
    this.#headers = Buffer.alloc(count * HEADER);
    this.#vectors = new BigUint64Array(count * 2);
    const at = (buffer: Uint8Array | BigUint64Array, offset: number) => BigInt(ptr(buffer)) + BigInt(offset);
    for (let i = 0; i < count; i++) {
      this.#vectors[2 * i] = at(this.bytes, i * size);
      this.#headers.writeBigUInt64LE(at(this.addresses, i * ADDRESS), i * HEADER);
      this.#headers.writeBigUInt64LE(at(this.#vectors, i * 16), i * HEADER + 16);
      this.#headers.writeBigUInt64LE(1n, i * HEADER + 24);
      this.room(i, size, ADDRESS);
    }
  }

  /** How long a datagram, and its address, is or may be. */
  room(i: number, length: number, address: number): void {
    this.#vectors[2 * i + 1] = BigInt(length);
    this.#headers.writeUInt32LE(address, i * HEADER + 8);
  }

  lengthOf(i: number): number {
    return this.#headers.readUInt32LE(i * HEADER + LENGTH);
  }
  addressOf(i: number): Buffer {
    return this.addresses.subarray(i * ADDRESS, i * ADDRESS + this.#headers.readUInt32LE(i * HEADER + 8));
  }
  startOf(i: number): number {
    return i * this.#size;
  }

  /** The headers from one on, for a system call. */
  from(i: number) {
    return ptr(i === 0 ? this.#headers : this.#headers.subarray(i * HEADER));
  }
}

export class DatagramBatch {
  readonly #count: number;
  readonly #in: Places;
  readonly #out: Places;
  #answers = 0;

  /** @param count of datagrams in a call @param size of the longest; what is longer is cut */
  constructor(count: number, size: number) {
    this.#count = count;
    this.#in = new Places(count, size);
    this.#out = new Places(count, size);
  }

  /** Takes what has come to a socket. @returns how many datagrams */
  receive(fd: number): number {
    return Math.max(0, libc().recvmmsg(fd, this.#in.from(0), this.#count, MSG_DONTWAIT, null));
  }

  /** One that came; only valid until the next call of `receive`. */
  datagram(i: number): Buffer {
    const start = this.#in.startOf(i);
    return this.#in.bytes.subarray(start, start + this.#in.lengthOf(i));
  }

  /** Who sent it, as the kernel writes addresses. */
  sender(i: number): Buffer {
    return this.#in.addressOf(i);
  }

  /** Notes an answer to a datagram, which goes out with the next `send`, and gives the place where it stands. */
  answer(i: number, bytes: Uint8Array): Buffer {
    const to = this.#answers++;
    const sender = this.#in.addressOf(i);
    const start = this.#out.startOf(to);
    this.#out.bytes.set(bytes, start);
    this.#out.addresses.set(sender, to * ADDRESS);
    this.#out.room(to, bytes.length, sender.length);
    return this.#out.bytes.subarray(start, start + bytes.length);
  }

  /** Sends the answers; waits where the socket takes no more. One that the network refuses is lost. */
  send(fd: number): void {
    const count = this.#answers;
    this.#answers = 0;
    for (let sent = 0, tries = 0; sent < count; ) {
      const n = libc().sendmmsg(fd, this.#out.from(sent), count - sent, 0);
      if (n > 0) {
        sent += n;
        tries = 0;
      } else if (errno() !== Errno.EINTR && ++tries === TRIES) {
        sent++;
        tries = 0;
      }
    }
  }
}

let single: Places | undefined;

/** Sends one datagram. False where the socket takes no more for now; what the network refuses is lost. */
export function sendDatagram(fd: number, to: Uint8Array, bytes: Uint8Array): boolean {
  single ??= new Places(1, 65_535);
  single.bytes.set(bytes);
  single.addresses.set(to);
  single.room(0, bytes.length, to.length);
  for (let tries = 0; tries < TRIES; tries++) {
    if (libc().sendmmsg(fd, single.from(0), 1, MSG_DONTWAIT) === 1) return true;
    if (errno() === Errno.EAGAIN) return false;
  }
  return true;
}

const POLLIN = 1;

/** Waits for descriptors that something is to be read from. */
export class Poll {
  readonly #entries: Int32Array;

  constructor(fds: readonly number[]) {
    this.#entries = new Int32Array(fds.flatMap((fd) => [fd, POLLIN]));
  }

  /** Blocks until there is something at any of them. */
  wait(): void {
    libc().poll(ptr(this.#entries), BigInt(this.#entries.length / 2), -1);
  }

  /** Whether there was, at the one of that place. */
  has(i: number): boolean {
    return this.#entries[2 * i + 1]! >> 16 !== 0;
  }
}
