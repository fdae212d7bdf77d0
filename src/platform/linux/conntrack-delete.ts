import { readDescriptor, writeDescriptor } from "../ffi.ts";
import { withNetfilter } from "./netfilter.ts";
import { attribute } from "./netlink.ts";

/** linux/netfilter/nfnetlink_conntrack.h: the subsystem is in the upper byte. */
const DELETE = (1 << 8) | 2;
const REQUEST_ACK = 1 | 4;
const NESTED = 0x8000;
const ENOENT = 2;

export interface FlowTuple {
  /** The IP protocol number. */
  protocol: number;
  /** 4 or 16 bytes, in network byte order. */
  source: Uint8Array;
  destination: Uint8Array;
  sourcePort: number;
  destinationPort: number;
}

const port = (n: number): Uint8Array => Uint8Array.of(n >> 8, n & 255);

function message({
  protocol,
  source,
  destination,
  sourcePort,
  destinationPort,
}: FlowTuple): Buffer {
  const isV4 = source.length === 4;
  const ip = attribute(
    1 | NESTED,
    attribute(isV4 ? 1 : 3, source),
    attribute(isV4 ? 2 : 4, destination),
  );
  const transport = attribute(
    2 | NESTED,
    attribute(1, Uint8Array.of(protocol)),
    attribute(2, port(sourcePort)),
    attribute(3, port(destinationPort)),
  );
  const tuple = attribute(1 | NESTED, ip, transport);
  const head = Buffer.alloc(20);
  head.writeUInt32LE(head.length + tuple.length, 0);
  head.writeUInt16LE(DELETE, 4);
  head.writeUInt16LE(REQUEST_ACK, 6);
  head.writeUInt8(isV4 ? 2 : 10, 16);
  return Buffer.concat([head, tuple]);
}

/**
 * Deletes entries by their original tuple in this process's network namespace, and returns how many
 * existed.
 */
export function deleteFlows(flows: readonly FlowTuple[]): number {
  return withNetfilter((fd) => {
    let deleted = 0;
    const response = Buffer.alloc(4096);
    for (const flow of flows) {
      writeDescriptor(fd, message(flow));
      // The reply is available as soon as the write returns.
      readDescriptor(fd, response);
      const error = -response.readInt32LE(16);
      if (error === 0) deleted++;
      else if (error !== ENOENT)
        throw new Error(`failed to delete a conntrack entry: errno ${error}`);
    }
    return deleted;
  });
}
