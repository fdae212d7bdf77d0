import {
  checkSyscall,
  closeDescriptorInBackground,
  Errno,
  errno,
  libc,
  ptr,
  SystemError,
} from "../ffi.ts";
import { attribute } from "./netlink.ts";

const AF_NETLINK = 16;
const SOCK_RAW = 3;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;
const NETLINK_NETFILTER = 12;
const SOL_SOCKET = 1;
const SO_RCVBUF = 8;
const SO_RCVBUFFORCE = 33;
const ENOBUFS = 105;

const NLMSG_ERROR = 2;
const NLM_F_REQUEST_ACK = 5;
const NFULNL_MSG_PACKET = 0x400;
const NFULNL_MSG_CONFIG = 0x401;
const configAttributes = { CMD: 1, MODE: 2, TIMEOUT: 4, FLAGS: 6 } as const;
const packetAttributes = { PAYLOAD: 9, PREFIX: 10, SEQ: 12 } as const;
const NFULNL_CFG_CMD_BIND = 1;
const NFULNL_COPY_PACKET = 2;
const NFULNL_CFG_F_SEQ = 1;
/** Bytes of nlmsghdr and nfgenmsg. */
const HEADERS = 20;

/**
 * The number of bytes captured from each packet, which is enough for its IP and transport headers.
 */
const SNAP_LENGTH = 128;
/** The socket's receive buffer size (SO_RCVBUF), in bytes. The kernel doubles this value. */
const RECEIVE_BUFFER = 512 * 1024;
/** Hundredths of a second for which the kernel batches packets. */
const FLUSH_TIMEOUT = 5;
/**
 * The range of nflog groups. A group has one listener per network namespace, so each listener takes
 * the first free one.
 */
const FIRST_GROUP = 27_500;
const GROUPS = 256;

export class PacketLog implements Disposable {
  readonly group: number;
  /**
   * The number of packets lost to a full receive buffer. A loss is detected from the sequence
   * number of the next packet read.
   */
  dropped = 0;
  readonly #fd: number;
  readonly #buffer = Buffer.alloc(65_536);
  #nextSequence = 0;

  /**
   * Listens in the network namespace of the calling thread. Throws a SystemError without
   * CONFIG_NETFILTER_NETLINK_LOG.
   */
  constructor() {
    this.#fd = checkSyscall(
      libc().socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_NETFILTER),
      "socket",
    );
    // SO_RCVBUFFORCE fails in a user namespace.
    for (const option of [SO_RCVBUF, SO_RCVBUFFORCE])
      libc().setsockopt(this.#fd, SOL_SOCKET, option, ptr(Int32Array.of(RECEIVE_BUFFER)), 4);
    let code = 0;
    for (let group = FIRST_GROUP; group < FIRST_GROUP + GROUPS; group++) {
      code = this.#bind(group);
      if (code !== 0) continue;
      this.group = group;
      return;
    }
    this[Symbol.dispose]();
    throw new SystemError("bind to an nflog group", code);
  }

  /** Binds the socket to an nflog group. Returns the errno, or 0 on success. */
  #bind(group: number): number {
    const message = Buffer.concat([
      Buffer.alloc(HEADERS),
      attribute(configAttributes.CMD, Uint8Array.of(NFULNL_CFG_CMD_BIND)),
      attribute(configAttributes.MODE, Uint8Array.of(0, 0, 0, SNAP_LENGTH, NFULNL_COPY_PACKET, 0)),
      attribute(configAttributes.TIMEOUT, Uint8Array.of(0, 0, 0, FLUSH_TIMEOUT)),
      attribute(configAttributes.FLAGS, Uint8Array.of(0, NFULNL_CFG_F_SEQ)),
    ]);
    message.writeUInt32LE(message.length, 0);
    message.writeUInt16LE(NFULNL_MSG_CONFIG, 4);
    message.writeUInt16LE(NLM_F_REQUEST_ACK, 6);
    message.writeUInt16BE(group, 18);
    if (libc().write(this.#fd, ptr(message), BigInt(message.length)) < 0) return errno();
    // Skip messages until the ACK, because a log rule left over from an earlier listener may
    // deliver packets first.
    do
      if (libc().read(this.#fd, ptr(this.#buffer), BigInt(this.#buffer.length)) < 0) return errno();
    while (this.#buffer.readUInt16LE(4) !== NLMSG_ERROR);
    return Math.abs(this.#buffer.readInt32LE(16));
  }

  /**
   * Reads pending packets, up to about `max`.
   * @param onPacket gets the rule's prefix and the IP packet, which is valid only during the call
   */
  read(max: number, onPacket: (prefix: string, packet: Buffer) => void): void {
    for (let count = 0; count < max;) {
      const length = libc().read(this.#fd, ptr(this.#buffer), BigInt(this.#buffer.length));
      if (length < 0) {
        const code = errno();
        if (code === Errno.EAGAIN) return;
        if (code === Errno.EINTR || code === ENOBUFS) continue;
        throw new SystemError("read of nflog", code);
      }
      for (let at = 0; at + HEADERS <= length; count++) {
        const size = this.#buffer.readUInt32LE(at);
        if (this.#buffer.readUInt16LE(at + 4) === NFULNL_MSG_PACKET)
          this.#parse(this.#buffer.subarray(at + HEADERS, at + size), onPacket);
        at += Math.max(HEADERS, (size + 3) & ~3);
      }
    }
  }

  #parse(attributes: Buffer, onPacket: (prefix: string, packet: Buffer) => void): void {
    let prefix = "";
    let packet: Buffer | undefined;
    for (let at = 0; at + 4 <= attributes.length;) {
      const [size, type] = [attributes.readUInt16LE(at), attributes.readUInt16LE(at + 2)];
      if (type === packetAttributes.PREFIX)
        prefix = attributes.toString("latin1", at + 4, at + size - 1);
      if (type === packetAttributes.PAYLOAD) packet = attributes.subarray(at + 4, at + size);
      if (type === packetAttributes.SEQ) {
        const sequence = attributes.readUInt32BE(at + 4);
        this.dropped += (sequence - this.#nextSequence) >>> 0;
        this.#nextSequence = sequence + 1;
      }
      at += Math.max(4, (size + 3) & ~3);
    }
    if (packet) onPacket(prefix, packet);
  }

  [Symbol.dispose](): void {
    // Close asynchronously: see netfilter.ts.
    closeDescriptorInBackground(this.#fd);
  }
}
