// Decodes a response into records, so that their names can be rewritten (RFC 1035, 2782, 3403,
// 6672).
import { getUint32 } from "../platform/big-endian.ts";
import { copyBytes } from "../platform/bytes.ts";
import {
  type RecordData,
  RecordType,
  type Reply,
  type ResourceRecord,
  readName,
  type ScannedRecord,
  scanResponse,
  skipName,
  WireError,
} from "./wire.ts";

/**
 * For each record type with domain names in its RDATA: the byte offset of the first name, and the
 * number of names.
 */
const rdataNameLayouts: Readonly<Record<number, readonly [before: number, names: number]>> = {
  2: [0, 1], // NS
  5: [0, 1], // CNAME
  6: [0, 2], // SOA
  12: [0, 1], // PTR
  15: [2, 1], // MX
  33: [6, 1], // SRV
  39: [0, 1], // DNAME
};
const NAPTR = 35;

/** Splits RDATA into names and the bytes around them. */
function partsOf(
  b: Uint8Array,
  { type, rdataOffset, end }: ScannedRecord,
): (Uint8Array | string)[] {
  let [before, names] = rdataNameLayouts[type] ?? [end - rdataOffset, 0];
  if (type === NAPTR) {
    // Skip the order, the preference and three character-strings.
    let at = rdataOffset + 4;
    for (let i = 0; i < 3; i++) at += 1 + (b[at] ?? 0);
    [before, names] = [at - rdataOffset, 1];
  }
  const parts: (Uint8Array | string)[] = [copyBytes(b, rdataOffset, rdataOffset + before)];
  let at = rdataOffset + before;
  for (; names > 0; names--) {
    parts.push(readName(b, at));
    at = skipName(b, at);
  }
  if (at > end) throw new WireError("a name runs past its record");
  return [...parts, copyBytes(b, at, end)].filter(
    (part) => part.length > 0 || typeof part === "string",
  );
}

function dataOf(b: Uint8Array, record: ScannedRecord): RecordData {
  const { type, rdataOffset, end } = record;
  if (type === RecordType.A) return { type: "A", address: copyBytes(b, rdataOffset, end) };
  if (type === RecordType.AAAA) return { type: "AAAA", address: copyBytes(b, rdataOffset, end) };
  return { type: "OTHER", code: type, parts: partsOf(b, record) };
}

/** Throws a WireError when it is malformed. */
export function unpack(b: Uint8Array): Reply {
  const { records, rcode } = scanResponse(b);
  const recordsIn = (section: ScannedRecord["section"]): ResourceRecord[] =>
    records
      .filter((r) => r.section === section && r.type !== RecordType.OPT)
      .map((r) => ({
        name: readName(b, r.start),
        ttl: getUint32(b, r.ttlOffset),
        data: dataOf(b, r),
      }));
  return {
    rcode,
    authoritative: (b[2]! & 4) !== 0,
    answers: recordsIn("answer"),
    authorities: recordsIn("authority"),
    additionals: recordsIn("additional"),
  };
}
