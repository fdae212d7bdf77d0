// Adapts an upstream server's response to a client, without decoding its records.

import { getUint16 } from "../platform/big-endian.ts";
import { copyBytes } from "../platform/bytes.ts";
import { shuffled } from "./model/shuffle.ts";
import {
  AA,
  AD,
  flagsOf,
  OPT_BYTES,
  putU16,
  putU32,
  type Query,
  RecordType,
  type ScannedRecord,
  type ScannedResponse,
  scanResponse,
  TC,
  writeOpt,
} from "./wire.ts";

/** Removes the OPT record, which is hop-by-hop. */
export function withoutOpt(b: Uint8Array, scanned: ScannedResponse): Uint8Array {
  const opt = scanned.records.find((r) => r.type === RecordType.OPT);
  if (!opt) return b;
  const out = new Uint8Array(b.length - (opt.end - opt.start));
  out.set(b.subarray(0, opt.start));
  // Only additional records follow, and their compression pointers refer to names before the OPT.
  out.set(b.subarray(opt.end), opt.start);
  putU16(out, 10, getUint16(b, 10) - 1);
  return out;
}

/** Swaps the addresses of the answer at random, as the loadbalance plugin does. */
function shuffleAddresses(b: Uint8Array, records: readonly ScannedRecord[], type: number): void {
  if (type !== RecordType.A && type !== RecordType.AAAA) return;
  const size = type === RecordType.A ? 4 : 16;
  const offsets = records
    .filter((r) => r.section === "answer" && r.type === type && r.end - r.rdataOffset === size)
    .map((r) => r.rdataOffset);
  const addresses = shuffled<Uint8Array>(offsets.map((at) => copyBytes(b, at, at + size)));
  for (const [i, at] of offsets.entries()) b.set(addresses[i]!, at);
}

/**
 * Gives a response without OPT this query's ID, flags and case, and the given TTLs. It keeps the
 * records that fit into `limit` bytes, because some clients, such as musl before 1.2.4, never
 * retry over TCP.
 * @param isCached As in CoreDNS, such a response is authoritative, because old resolvers drop others.
 */
export function encodeForwardedReply(
  query: Query,
  message: Uint8Array,
  ttls: readonly (readonly [at: number, ttl: number])[],
  limit: number,
  isCached: boolean,
): Uint8Array {
  const { records, rcode, questionEnd, truncated } = scanResponse(message);
  const optBytes = query.edns ? OPT_BYTES : 0;
  const b = new Uint8Array(message.length + optBytes);
  b.set(message);
  b.set(query.question, 12);
  for (const [at, ttl] of ttls) putU32(b, at, ttl);
  shuffleAddresses(b, records, query.type);

  // Compression pointers lead backwards, so the first records are complete without the others.
  const kept = records.filter(({ end }) => end + optBytes <= limit);
  const isTruncated = truncated || (records[kept.length]?.section ?? "additional") !== "additional";
  const authenticData = query.wantsAuthenticData ? getUint16(message, 2) & AD : 0;
  const authoritative = isCached ? AA : getUint16(message, 2) & AA;
  const count = (section: ScannedRecord["section"]): number =>
    kept.filter((r) => r.section === section).length;
  putU16(b, 0, query.id);
  putU16(b, 2, flagsOf(query, rcode, authoritative | authenticData | (isTruncated ? TC : 0)));
  putU16(b, 6, count("answer"));
  putU16(b, 8, count("authority"));
  putU16(b, 10, count("additional") + (query.edns ? 1 : 0));
  const end = kept.at(-1)?.end ?? questionEnd;
  if (query.edns) writeOpt(b, end, rcode, query.edns.dnssecOk);
  return b.subarray(0, end + optBytes);
}
