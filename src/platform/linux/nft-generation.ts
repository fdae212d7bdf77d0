// The nftables generation ID, which every change increments. Checking it avoids listing unchanged
// rules.
import { readSync, writeSync } from "node:fs";
import { withNetfilter } from "./netfilter.ts";

/** Messages of nftables (linux/netfilter/nf_tables.h), with their subsystem in the upper byte. */
const NEW_GENERATION = (10 << 8) | 15;
const GET_GENERATION = (10 << 8) | 16;
const REQUEST = 1;
/** The size of nlmsghdr and nfgenmsg. The generation is the first attribute after them. */
const HEADERS = 20;

/**
 * The generation in this process's network namespace; undefined if the kernel refuses, as it does
 * without root.
 */
export function nftablesGeneration(): number | undefined {
  return withNetfilter((fd) => {
    const request = Buffer.alloc(HEADERS);
    request.writeUInt32LE(HEADERS, 0);
    request.writeUInt16LE(GET_GENERATION, 4);
    request.writeUInt16LE(REQUEST, 6);
    writeSync(fd, request);
    // The reply is available as soon as the write returns.
    const response = Buffer.alloc(256);
    readSync(fd, response);
    return response.readUInt16LE(4) === NEW_GENERATION
      ? response.readUInt32BE(HEADERS + 4)
      : undefined;
  });
}
