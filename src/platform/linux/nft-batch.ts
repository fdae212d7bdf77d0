// Sends nftables changes over netlink. A batch is an atomic transaction
// (linux/netfilter/nfnetlink.h).
import { checkSyscall, Errno, errno, libc, ptr, SystemError } from "../ffi.ts";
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
/** Set in an ACK that has extended attributes. */
const NLM_F_ACK_TLVS = 0x200;
const NLMSGERR_ATTR_OFFS = 2;
/** The length of a message's header. */
const HEADER = 16;
/** Covers the bytes that the kernel reserves in the send buffer. */
const BUFFER_OVERHEAD = 64;

export interface NftMessage {
  /** A message type from linux/netfilter/nf_tables.h. */
  type: number;
  flags: number;
  /** What follows the header: the family, then attributes. A multiple of four bytes. */
  body: Uint8Array;
}

/** Why a batch was rejected. */
export interface NftBatchError {
  errno: number;
  /** The index of the first rejected message; undefined if the error concerns the whole batch. */
  messageIndex: number | undefined;
  /** The offset of the offending attribute in that message's body, if the kernel reports it. */
  offset: number | undefined;
}

function encodeBatch(messages: readonly NftMessage[]): Buffer {
  const begin = { type: BATCH_BEGIN, flags: 0, body: Uint8Array.of(0, 0, 0, NFTABLES) };
  const all = [
    begin,
    ...messages.map((m) => ({ ...m, type: (NFTABLES << 8) | m.type })),
    { ...begin, type: BATCH_END },
  ];
  const batch = Buffer.allocUnsafe(all.reduce((sum, m) => sum + HEADER + m.body.length, 0));
  let at = 0;
  all.forEach(({ type, flags, body }, sequence) => {
    batch.writeUInt32LE(HEADER + body.length, at);
    batch.writeUInt16LE(type, at + 4);
    // Errors are always reported, so only the last change needs an ACK to mark the end.
    batch.writeUInt16LE(
      flags | NLM_F_REQUEST | (sequence === messages.length ? NLM_F_ACK : 0),
      at + 6,
    );
    batch.writeUInt32LE(sequence, at + 8);
    batch.writeUInt32LE(0, at + 12);
    batch.set(body, at + HEADER);
    at += HEADER + body.length;
  });
  return batch;
}

/** Reads NLMSGERR_ATTR_OFFS, the error's offset within the rejected message. */
function offsetIn(response: Buffer): number | undefined {
  if ((response.readUInt16LE(6) & NLM_F_ACK_TLVS) === 0) return undefined;
  // Skip the errno and the rejected message's header.
  for (
    let at = HEADER + 4 + HEADER;
    at + 8 <= response.length;
    at += Math.max(4, (response.readUInt16LE(at) + 3) & ~3)
  )
    if (response.readUInt16LE(at + 2) === NLMSGERR_ATTR_OFFS) return response.readUInt32LE(at + 4);
  return undefined;
}

/** Reads the replies to a batch, which are all available once the write returns. */
function readBatchError(fd: number, changes: number): NftBatchError | undefined {
  const buffer = Buffer.allocUnsafe(1 << 16);
  let first: NftBatchError | undefined;
  let answered = false;
  for (;;) {
    const length = libc().read(fd, ptr(buffer), BigInt(buffer.length));
    if (length === -1) {
      if (errno() === Errno.EINTR) continue;
      if (errno() === Errno.EAGAIN && answered) return first;
      throw new SystemError("answer to a change of nftables", errno());
    }
    for (let at = 0; at + HEADER + 4 <= length;) {
      const response = buffer.subarray(at, at + buffer.readUInt32LE(at));
      at += Math.max(HEADER, (response.length + 3) & ~3);
      if (response.readUInt16LE(4) !== NLMSG_ERROR) continue;
      answered = true;
      const code = -response.readInt32LE(HEADER);
      if (code === 0 || first) continue;
      const message = response.readUInt32LE(8) - 1;
      const offset = offsetIn(response);
      first = {
        errno: code,
        messageIndex: message >= 0 && message < changes ? message : undefined,
        offset: offset === undefined ? undefined : offset - HEADER,
      };
    }
  }
}

/**
 * Applies the changes atomically in the calling thread's network namespace. Throws a SystemError if
 * the netlink call itself fails, for example without privileges.
 */
export function applyNftBatch(messages: readonly NftMessage[]): NftBatchError | undefined {
  if (messages.length === 0) return undefined;
  return withNetfilter((fd) => {
    const batch = encodeBatch(messages);
    const set = (level: number, option: number, value: number) =>
      libc().setsockopt(fd, level, option, ptr(Int32Array.of(value)), 4);
    set(SOL_SOCKET, SO_SNDBUFFORCE, batch.length + BUFFER_OVERHEAD);
    // Older kernels ignore these options: they echo the whole message, and report no offset.
    set(SOL_NETLINK, NETLINK_CAP_ACK, 1);
    set(SOL_NETLINK, NETLINK_EXT_ACK, 1);
    checkSyscall(libc().write(fd, ptr(batch), BigInt(batch.length)), "change of nftables");
    return readBatchError(fd, messages.length);
  });
}
