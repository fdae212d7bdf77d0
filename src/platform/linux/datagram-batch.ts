// Receives datagrams and replies to them in batches, with recvmmsg(2) and sendmmsg(2).
import { Errno, errno, libc, ptr } from "../ffi.ts";

/** The size of struct mmsghdr, and the offset of its msg_len. */
const MMSGHDR_SIZE = 64;
const MSG_LEN_OFFSET = 56;
const SOCKADDR_SIZE = 28;
/** The size of a sockaddr_in. */
const SOCKADDR_IN_SIZE = 16;
const mappedPrefix = Buffer.from("00000000000000000000ffff", "hex");
const MSG_DONTWAIT = 0x40;
/** A send can fail with an earlier datagram's ICMP error, so it is retried. */
const TRIES = 3;

/** An array of mmsghdr, with a data buffer and an address for each. */
class MessageVector {
  readonly bytes: Buffer;
  readonly addresses: Buffer;
  readonly #headers: Buffer;
  readonly #vectors: BigUint64Array;
  readonly #size: number;

  constructor(count: number, size: number) {
    this.#size = size;
    this.bytes = Buffer.alloc(count * size);
    this.addresses = Buffer.alloc(count * SOCKADDR_SIZE);
    this.#headers = Buffer.alloc(count * MMSGHDR_SIZE);
    this.#vectors = new BigUint64Array(count * 2);
    const at = (buffer: Uint8Array | BigUint64Array, offset: number) =>
      BigInt(ptr(buffer)) + BigInt(offset);
    for (let i = 0; i < count; i++) {
      this.#vectors[2 * i] = at(this.bytes, i * size);
      this.#headers.writeBigUInt64LE(at(this.addresses, i * SOCKADDR_SIZE), i * MMSGHDR_SIZE);
      this.#headers.writeBigUInt64LE(at(this.#vectors, i * 16), i * MMSGHDR_SIZE + 16);
      this.#headers.writeBigUInt64LE(1n, i * MMSGHDR_SIZE + 24);
      this.setLengths(i, size, SOCKADDR_SIZE);
    }
  }

  /** Sets a slot's iov_len and msg_namelen. */
  setLengths(i: number, length: number, address: number): void {
    this.#vectors[2 * i + 1] = BigInt(length);
    this.#headers.writeUInt32LE(address, i * MMSGHDR_SIZE + 8);
  }

  lengthOf(i: number): number {
    return this.#headers.readUInt32LE(i * MMSGHDR_SIZE + MSG_LEN_OFFSET);
  }
  addressOf(i: number): Buffer {
    return this.addresses.subarray(
      i * SOCKADDR_SIZE,
      i * SOCKADDR_SIZE + this.#headers.readUInt32LE(i * MMSGHDR_SIZE + 8),
    );
  }
  /** Reads the sockaddr in place, because it is called for every datagram. */
  isIPv6(i: number): boolean {
    if (this.#headers.readUInt32LE(i * MMSGHDR_SIZE + 8) === SOCKADDR_IN_SIZE) return false;
    const at = i * SOCKADDR_SIZE + 8;
    return (
      this.addresses.compare(mappedPrefix, 0, mappedPrefix.length, at, at + mappedPrefix.length) !==
      0
    );
  }
  startOf(i: number): number {
    return i * this.#size;
  }

  /** A pointer to the header of slot `i`. */
  headerPointer(i: number) {
    return ptr(i === 0 ? this.#headers : this.#headers.subarray(i * MMSGHDR_SIZE));
  }
}

export class DatagramBatch {
  readonly #count: number;
  readonly #in: MessageVector;
  readonly #out: MessageVector;
  #replies = 0;

  /**
   * @param count the maximum datagrams per call
   * @param size the maximum datagram size; longer ones are truncated
   */
  constructor(count: number, size: number) {
    this.#count = count;
    this.#in = new MessageVector(count, size);
    this.#out = new MessageVector(count, size);
  }

  /** Receives without blocking, and returns the number of datagrams. */
  receive(fd: number): number {
    return Math.max(
      0,
      libc().recvmmsg(fd, this.#in.headerPointer(0), this.#count, MSG_DONTWAIT, null),
    );
  }

  /** A received datagram, valid until the next `receive`. */
  datagram(i: number): Buffer {
    const start = this.#in.startOf(i);
    return this.#in.bytes.subarray(start, start + this.#in.lengthOf(i));
  }

  /** The sender's sockaddr. */
  sender(i: number): Buffer {
    return this.#in.addressOf(i);
  }

  /** Whether the sender has an IPv6 address that is not IPv4-mapped. */
  isFromIPv6(i: number): boolean {
    return this.#in.isIPv6(i);
  }

  /** Queues a reply for the next `send`. Returns the queued copy, which the caller may modify. */
  reply(i: number, bytes: Uint8Array): Buffer {
    const to = this.#replies++;
    const sender = this.#in.addressOf(i);
    const start = this.#out.startOf(to);
    this.#out.bytes.set(bytes, start);
    this.#out.addresses.set(sender, to * SOCKADDR_SIZE);
    this.#out.setLengths(to, bytes.length, sender.length);
    return this.#out.bytes.subarray(start, start + bytes.length);
  }

  /** Sends the replies, blocking if the socket is full. A reply that keeps failing is dropped. */
  send(fd: number): void {
    const count = this.#replies;
    this.#replies = 0;
    for (let sent = 0, tries = 0; sent < count;) {
      const n = libc().sendmmsg(fd, this.#out.headerPointer(sent), count - sent, 0);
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

let single: MessageVector | undefined;

/** Sends one datagram. Returns false if the socket is full. Other errors drop the datagram. */
export function sendDatagram(fd: number, to: Uint8Array, bytes: Uint8Array): boolean {
  single ??= new MessageVector(1, 65_535);
  single.bytes.set(bytes);
  single.addresses.set(to);
  single.setLengths(0, bytes.length, to.length);
  for (let tries = 0; tries < TRIES; tries++) {
    if (libc().sendmmsg(fd, single.headerPointer(0), 1, MSG_DONTWAIT) === 1) return true;
    if (errno() === Errno.EAGAIN) return false;
  }
  return true;
}

const POLLIN = 1;

/** poll(2) for readable descriptors. */
export class Poll {
  readonly #entries: Int32Array;

  constructor(fds: readonly number[]) {
    this.#entries = new Int32Array(fds.flatMap((fd) => [fd, POLLIN]));
  }

  /** Blocks until any descriptor is readable. */
  wait(): void {
    libc().poll(ptr(this.#entries), BigInt(this.#entries.length / 2), -1);
  }

  /** Whether descriptor `i` had an event in the last `wait`. */
  hasEvent(i: number): boolean {
    return this.#entries[2 * i + 1]! >> 16 !== 0;
  }
}
