// Changes of nftables straight to the kernel. A batch of messages is a transaction,
// of which it carries out all or nothing (linux/netfilter/nfnetlink.h).
import { check, Errno, errno, libc, ptr, SystemError } from "../ffi.ts";
import { withNetfilter } from "./netfilter.ts";

const SOL_SOCKET = 1;
const SO_SNDBUFFORCE = 32;
const SOL_NETLINK = 270;
const NETLINK_CAP_ACK = 10;
const NETLINK_EXT_ACK = 11;

const NLMSG_ERROR = 2;
const BATCH_BEGIN = 16;
const BATCH_END = 17;
const NFTABLES = 10;
const NLM_F_REQUEST = 1;
const NLM_F_ACK = 4;
/** Of an answer: it has attributes of its own. */
const NLM_F_ACK_TLVS = 0x200;
const NLMSGERR_ATTR_OFFS = 2;
/** The length of a message's header. */
const HEADER = 16;
/** What the kernel takes off a socket's buffer. */
const SPARE = 64;

export interface NftMessage {
  /** As linux/netfilter/nf_tables.h numbers it. */
  type: number;
  flags: number;
  /** What follows the header: the family, then attributes. A multiple of four bytes. */
  body: Uint8Array;
}

/** Why nothing of a batch was carried out. */
export interface NftRefusal {
  errno: number;
  /** The place of the first message that was refused; undefined where it is not about one. */
  message: number | undefined;
  /** Where in that message's body the attribute is that the kernel has something against, if it says so. */
  offset: number | undefined;
}

function write(messages: readonly NftMessage[]): Buffer {
  const begin = { type: BATCH_BEGIN, flags: 0, body: Uint8Array.of(0, 0, 0, NFTABLES) };
  const all = [begin, ...messages.map((m) => ({ ...m, type: (NFTABLES << 8) | m.type })), { ...begin, type: BATCH_END }];
  const batch = Buffer.allocUnsafe(all.reduce((sum, m) => sum + HEADER + m.body.length, 0));
  let at = 0;
  all.forEach(({ type, flags, body }, sequence) => {
    batch.writeUInt32LE(HEADER + body.length, at);
    batch.writeUInt16LE(type, at + 4);
    // Errors come in any case. That of the last change says that there are no more.
    batch.writeUInt16LE(flags | NLM_F_REQUEST | (sequence === messages.length ? NLM_F_ACK : 0), at + 6);
    batch.writeUInt32LE(sequence, at + 8);
    batch.writeUInt32LE(0, at + 12);
    batch.set(body, at + HEADER);
    at += HEADER + body.length;
  });
  return batch;
}

/** An answer's word on where the fault is, from the start of the message that it is about. */
function offsetIn(answer: Buffer): number | undefined {
  if ((answer.readUInt16LE(6) & NLM_F_ACK_TLVS) === 0) return undefined;
  // Behind the error's number there is the header of that message.
  for (let at = HEADER + 4 + HEADER; at + 8 <= answer.length; at += Math.max(4, (answer.readUInt16LE(at) + 3) & ~3))
    if (answer.readUInt16LE(at + 2) === NLMSGERR_ATTR_OFFS) return answer.readUInt32LE(at + 4);
  return undefined;
}

/** Reads what the kernel says of a batch: it has said all when the write returns. */
function refusal(fd: number, changes: number): NftRefusal | undefined {
  const buffer = Buffer.allocUnsafe(1 << 16);
  let first: NftRefusal | undefined;
  let answered = false;
  for (;;) {
    const length = libc().read(fd, ptr(buffer), BigInt(buffer.length));
    if (length === -1) {
      if (errno() === Errno.EINTR) continue;
      if (errno() === Errno.EAGAIN && answered) return first;
      throw new SystemError("answer to a change of nftables", errno());
    }
    for (let at = 0; at + HEADER + 4 <= length; ) {
      const answer = buffer.subarray(at, at + buffer.readUInt32LE(at));
      at += Math.max(HEADER, (answer.length + 3) & ~3);
      if (answer.readUInt16LE(4) !== NLMSG_ERROR) continue;
      answered = true;
      const why = -answer.readInt32LE(HEADER);
      if (why === 0 || first) continue;
      const message = answer.readUInt32LE(8) - 1;
      const offset = offsetIn(answer);
      first = {
        errno: why,
        message: message >= 0 && message < changes ? message : undefined,
        offset: offset === undefined ? undefined : offset - HEADER,
      };
    }
  }
}

/**
 * Carries out all of the changes, in order, or none of them, in the network
 * namespace of the calling thread. Throws a SystemError where the kernel can't
 * be asked, such as for want of the right to it.
 */
export function changeNftables(messages: readonly NftMessage[]): NftRefusal | undefined {
  if (messages.length === 0) return undefined;
  return withNetfilter((fd) => {
    const batch = write(messages);
    const set = (level: number, option: number, value: number) => libc().setsockopt(fd, level, option, ptr(Int32Array.of(value)), 4);
    set(SOL_SOCKET, SO_SNDBUFFORCE, batch.length + SPARE);
    // Older kernels answer with the whole message, and don't say where the fault is.
    set(SOL_NETLINK, NETLINK_CAP_ACK, 1);
    set(SOL_NETLINK, NETLINK_EXT_ACK, 1);
    check(libc().write(fd, ptr(batch), BigInt(batch.length)), "change of nftables");
    return refusal(fd, messages.length);
  });
}
