// The kernel's number for the state of nftables, which every change of any table
// raises. Who asks for it need not list rules only to find them as they were.
import { readSync, writeSync } from "node:fs";
import { withNetfilter } from "./netfilter.ts";

/** Messages of nftables (linux/netfilter/nf_tables.h), with their subsystem in the upper byte. */
const NEW_GENERATION = (10 << 8) | 15;
const GET_GENERATION = (10 << 8) | 16;
const REQUEST = 1;
/** Bytes of nlmsghdr and nfgenmsg, after which the first attribute is the number. */
const HEADERS = 20;

/** That of this process' network namespace; undefined where the kernel doesn't tell it, as without root. */
export function nftablesGeneration(): number | undefined {
  return withNetfilter((fd) => {
    const request = Buffer.alloc(HEADERS);
    request.writeUInt32LE(HEADERS, 0);
    request.writeUInt16LE(GET_GENERATION, 4);
    request.writeUInt16LE(REQUEST, 6);
    writeSync(fd, request);
    // The kernel has answered when the write returns.
    const answer = Buffer.alloc(256);
    readSync(fd, answer);
    return answer.readUInt16LE(4) === NEW_GENERATION ? answer.readUInt32BE(HEADERS + 4) : undefined;
  });
}
