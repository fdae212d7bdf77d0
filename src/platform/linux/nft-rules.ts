import { readDescriptor, writeDescriptor } from "../ffi.ts";
import { withNetfilter } from "./netfilter.ts";
import { attribute } from "./netlink.ts";

/** linux/netfilter/nf_tables.h, with the subsystem in the upper byte. */
const NEW_RULE = (10 << 8) | 6;
const GET_RULE = (10 << 8) | 7;
const RULE_TABLE = 1;
const RULE_CHAIN = 2;
const REQUEST_DUMP = 0x301;
const DUMP_INTERRUPTED = 0x10;
const DONE = 3;
const families = { inet: 1, ip: 2, arp: 3, netdev: 5, bridge: 7, ip6: 10 } as const;

/**
 * Counts a chain's rules, or returns 0 if the chain does not exist. Undefined without root, or if a
 * transaction interrupted the dump.
 * @param comment counts only the rules that have it
 */
export function countRules(
  family: keyof typeof families,
  table: string,
  chain: string,
  comment?: string,
): number | undefined {
  const names = [
    attribute(RULE_TABLE, Buffer.from(`${table}\0`)),
    attribute(RULE_CHAIN, Buffer.from(`${chain}\0`)),
  ];
  const request = Buffer.concat([Buffer.alloc(20), ...names]);
  request.writeUInt32LE(request.length, 0);
  request.writeUInt16LE(GET_RULE, 4);
  request.writeUInt16LE(REQUEST_DUMP, 6);
  request.writeUInt8(families[family], 16);
  return withNetfilter((fd) => {
    writeDescriptor(fd, request);
    // The kernel sends a dump in parts of up to this size.
    const response = Buffer.allocUnsafe(32_768);
    for (let count = 0, flags = 0; ;) {
      const length = readDescriptor(fd, response);
      for (let at = 0; at < length; at += (response.readUInt32LE(at) + 3) & ~3) {
        const type = response.readUInt16LE(at + 4);
        flags |= response.readUInt16LE(at + 6);
        if (type !== NEW_RULE)
          return type === DONE && !(flags & DUMP_INTERRUPTED) ? count : undefined;
        if (!comment || response.subarray(at, at + response.readUInt32LE(at)).includes(comment))
          count++;
      }
    }
  });
}
