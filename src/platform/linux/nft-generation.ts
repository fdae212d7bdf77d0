// The nftables generation ID, which every change increments. Checking it avoids listing unchanged
// rules.
import { Errno, readDescriptor, SystemError, writeDescriptor } from "../ffi.ts";
import { withNetfilter } from "./netfilter.ts";

/** Messages of nftables (linux/netfilter/nf_tables.h), with their subsystem in the upper byte. */
const NEW_GENERATION = (10 << 8) | 15;
const GET_GENERATION = (10 << 8) | 16;
const REQUEST = 1;
/** The size of nlmsghdr and nfgenmsg. The generation is the first attribute after them. */
const HEADERS = 20;

/** The type of an error message, whose errno follows the nlmsghdr. */
const ERROR = 2;

/** Returns the generation, or the errno with which the kernel refuses. */
function askKernel(): { generation: number } | { errno: number } {
  try {
    return withNetfilter((fd) => {
      const request = Buffer.alloc(HEADERS);
      request.writeUInt32LE(HEADERS, 0);
      request.writeUInt16LE(GET_GENERATION, 4);
      request.writeUInt16LE(REQUEST, 6);
      writeDescriptor(fd, request);
      // The reply is available as soon as the write returns.
      const response = Buffer.alloc(256);
      readDescriptor(fd, response);
      const type = response.readUInt16LE(4);
      if (type === NEW_GENERATION) return { generation: response.readUInt32BE(HEADERS + 4) };
      return { errno: type === ERROR ? -response.readInt32LE(16) : Errno.EINVAL };
    });
  } catch (error) {
    if (error instanceof SystemError && noNftables.includes(error.errno)) return error;
    throw error;
  }
}

/** How a kernel answers without nfnetlink, or without its part for nftables. */
const noNftables: readonly number[] = [
  Errno.EPROTONOSUPPORT,
  Errno.EAFNOSUPPORT,
  Errno.ENOTSUP,
  Errno.EINVAL,
];

/**
 * The generation in this process's network namespace; undefined if the kernel refuses, as it does
 * without root.
 */
export function nftablesGeneration(): number | undefined {
  const answer = askKernel();
  return "generation" in answer ? answer.generation : undefined;
}

/** Whether the kernel is known to have no nftables. Without root, that may not show. */
export function kernelLacksNftables(): boolean {
  const answer = askKernel();
  return "errno" in answer && noNftables.includes(answer.errno);
}
