// Encodes and decodes DNS messages (RFC 1035, 6891), as far as needed to parse queries, write
// responses and relay upstream ones.

import { getUint16 } from "../platform/big-endian.ts";
import { copyBytes } from "../platform/bytes.ts";

export const RecordType = {
  A: 1,
  NS: 2,
  CNAME: 5,
  SOA: 6,
  PTR: 12,
  HINFO: 13,
  TXT: 16,
  AAAA: 28,
  SRV: 33,
  OPT: 41,
  IXFR: 251,
  AXFR: 252,
  ANY: 255,
} as const;
export const Rcode = {
  NOERROR: 0,
  FORMERR: 1,
  SERVFAIL: 2,
  NXDOMAIN: 3,
  NOTIMP: 4,
  REFUSED: 5,
  BADVERS: 16,
} as const;
export const CLASS_IN = 1;

/** Bits of the header's flags. */
const QR = 0x8000;
export const AA = 0x0400;
export const TC = 0x0200;
const RD = 0x0100;
const RA = 0x0080;
export const AD = 0x0020;
const CD = 0x0010;

export const rcodeName = (rcode: number) =>
  Object.entries(Rcode).find(([, v]) => v === rcode)?.[0] ?? String(rcode);

/** A malformed message; `rcode` is the response code to send to the client. */
export class WireError extends Error {
  readonly rcode: number;
  constructor(message: string, rcode: number = Rcode.FORMERR) {
    super(message);
    this.name = "WireError";
    this.rcode = rcode;
  }
}

export function putU16(b: Uint8Array, at: number, value: number): void {
  b[at] = value >>> 8;
  b[at + 1] = value & 255;
}
export function putU32(b: Uint8Array, at: number, value: number): void {
  putU16(b, at, value >>> 16);
  putU16(b, at + 2, value & 0xffff);
}

/** Returns the offset after the name at `at`. Throws a WireError past the end of the message. */
export function skipName(b: Uint8Array, at: number): number {
  for (;;) {
    const length = b[at];
    if (length === undefined) throw new WireError("name runs past the end");
    if (length === 0) return at + 1;
    if (length >= 0xc0) return at + 2;
    if (length > 63) throw new WireError("label of unknown kind");
    at += length + 1;
  }
}

/**
 * Stands for a dot within a label, which must not pass for a separator: a client could have the
 * response for such a name cached as that of another. Its low byte, which gets written, is a dot.
 */
const DOT_IN_LABEL = 0x2e2e;

function labelCharacter(byte: number): number {
  if (byte === 0x2e) return DOT_IN_LABEL;
  return byte >= 0x41 && byte <= 0x5a ? byte + 32 : byte;
}

/** Reads the name at `at` as Latin-1, with ASCII in lower case and without the trailing dot. */
export function readName(b: Uint8Array, at: number): string {
  const labels: string[] = [];
  let jumps = 0;
  for (let total = 0; ;) {
    const length = b[at];
    if (length === undefined) throw new WireError("name runs past the end");
    if (length === 0) return labels.join(".");
    if (length >= 0xc0) {
      if (++jumps > 32) throw new WireError("compression loop");
      at = getUint16(b, at) & 0x3fff;
      continue;
    }
    if (length > 63 || at + 1 + length > b.length) throw new WireError("bad label");
    total += length + 1;
    if (total > 254) throw new WireError("name is too long");
    let label = "";
    for (let i = at + 1; i <= at + length; i++) label += String.fromCharCode(labelCharacter(b[i]!));
    labels.push(label);
    at += length + 1;
  }
}

export interface Query {
  id: number;
  /** Lower case, without the last dot. */
  name: string;
  type: number;
  class: number;
  opcode: number;
  recursionDesired: boolean;
  checkingDisabled: boolean;
  /** Whether the client wants the AD bit of the response (RFC 6840, section 5.8). */
  wantsAuthenticData: boolean;
  /** The raw question section, so that the response preserves its case (DNS 0x20). */
  question: Uint8Array;
  /** The client's UDP payload size; undefined without EDNS. */
  edns: { size: number; version: number; dnssecOk: boolean; hasOptions: boolean } | undefined;
}

/**
 * Parses a query, or throws a WireError. The caller must first drop responses, and messages shorter
 * than a header.
 */
export function parseQuery(b: Uint8Array): Query {
  const flags = getUint16(b, 2);
  const opcode = (flags >> 11) & 15;
  if (opcode !== 0) throw new WireError("opcode", Rcode.NOTIMP);
  if (getUint16(b, 4) !== 1 || getUint16(b, 6) !== 0) throw new WireError("not one question");
  const end = skipName(b, 12) + 4;
  if (end > b.length) throw new WireError("question runs past the end");
  const questionName = readName(b, 12);
  // The question is forwarded and echoed as it is, where a pointer would mean another name.
  if (end - 16 !== (questionName === "" ? 1 : questionName.length + 2))
    throw new WireError("compressed question");
  let edns: Query["edns"];
  let at = end;
  for (let i = getUint16(b, 8) + getUint16(b, 10); i > 0; i--) {
    const name = at;
    at = skipName(b, at);
    if (at + 10 > b.length) throw new WireError("record runs past the end");
    const length = getUint16(b, at + 8);
    if (at + 10 + length > b.length) throw new WireError("record runs past the end");
    if (getUint16(b, at) === RecordType.OPT) {
      if (edns || b[name] !== 0) throw new WireError("more than one OPT");
      edns = {
        size: Math.max(512, getUint16(b, at + 2)),
        version: b[at + 5]!,
        dnssecOk: (b[at + 6]! & 0x80) !== 0,
        hasOptions: length > 0,
      };
    }
    at += 10 + length;
  }
  return {
    id: getUint16(b, 0),
    name: questionName,
    type: getUint16(b, end - 4),
    class: getUint16(b, end - 2),
    opcode,
    recursionDesired: (flags & RD) !== 0,
    checkingDisabled: (flags & CD) !== 0,
    wantsAuthenticData: (flags & AD) !== 0 || edns?.dnssecOk === true,
    question: copyBytes(b, 12, end),
    edns,
  };
}

export type RecordData =
  | { type: "A" | "AAAA"; address: Uint8Array }
  | { type: "CNAME" | "PTR" | "NS"; target: string }
  | { type: "SRV"; priority: number; weight: number; port: number; target: string }
  | { type: "TXT"; text: string }
  /** An upstream server's record of any other type, as names and opaque bytes. */
  | { type: "OTHER"; code: number; parts: readonly (Uint8Array | string)[] }
  | {
      type: "SOA";
      mname: string;
      rname: string;
      numbers: readonly [
        serial: number,
        refresh: number,
        retry: number,
        expire: number,
        minimum: number,
      ];
    };

export const recordTypeOf = (data: RecordData): number =>
  data.type === "OTHER" ? data.code : RecordType[data.type];

export interface ResourceRecord {
  name: string;
  /** Seconds. */
  ttl: number;
  data: RecordData;
}

export interface Reply {
  rcode: number;
  authoritative: boolean;
  answers: readonly ResourceRecord[];
  authorities?: readonly ResourceRecord[];
  additionals?: readonly ResourceRecord[];
}

/**
 * Writes the server's OPT record (EDNS version 0, a UDP payload size of 1232), and returns the end
 * offset.
 */
export function writeOpt(b: Uint8Array, at: number, rcode: number, dnssecOk: boolean): number {
  b[at] = 0;
  putU16(b, at + 1, RecordType.OPT);
  putU16(b, at + 3, 1232);
  putU32(b, at + 5, ((rcode >> 4) << 24) | (dnssecOk ? 0x8000 : 0));
  putU16(b, at + 9, 0);
  return at + OPT_BYTES;
}
export const OPT_BYTES = 11;

/** A shared buffer for the longest message. Messages are written one at a time. */
const scratch = new Uint8Array(65_535);

/** Writes records with compressed names into the scratch space. */
class Writer {
  readonly #limit: number;
  /** The offset of each name and suffix that is already written. */
  readonly #names = new Map<string, number>();
  at: number;

  constructor(limit: number, query: Query) {
    this.#limit = limit;
    scratch.set(query.question, 12);
    this.at = 12 + query.question.length;
    for (let rest = query.name, offset = 12; rest !== "";) {
      this.#names.set(rest, offset);
      const dot = rest.indexOf(".");
      offset += dot + 1;
      rest = dot < 0 ? "" : rest.slice(dot + 1);
    }
  }

  /** Writes a record. Returns false, and writes nothing, if it does not fit. */
  writeRecord({ name, ttl, data }: ResourceRecord): boolean {
    const start = this.at;
    if (start + name.length + 12 + sizeOf(data) > scratch.length) return false;
    this.#name(name);
    this.#u16(recordTypeOf(data));
    this.#u16(CLASS_IN);
    this.#getUint32(ttl);
    const length = this.at;
    this.at += 2;
    this.#data(data);
    putU16(scratch, length, this.at - length - 2);
    if (this.at <= this.#limit) return true;
    for (const [suffix, at] of this.#names) if (at >= start) this.#names.delete(suffix);
    this.at = start;
    return false;
  }

  #data(d: RecordData): void {
    switch (d.type) {
      case "A":
      case "AAAA":
        scratch.set(d.address, this.at);
        this.at += d.address.length;
        return;
      case "CNAME":
      case "PTR":
      case "NS":
        this.#name(d.target);
        return;
      case "SRV":
        for (const n of [d.priority, d.weight, d.port]) this.#u16(n);
        // RFC 2782: not compressed.
        this.#name(d.target, false);
        return;
      case "TXT":
        scratch[this.at++] = d.text.length;
        this.#text(d.text);
        return;
      case "OTHER":
        for (const part of d.parts) {
          if (typeof part === "string") this.#name(part, false);
          else {
            scratch.set(part, this.at);
            this.at += part.length;
          }
        }
        return;
      case "SOA":
        this.#name(d.mname);
        this.#name(d.rname);
        for (const n of d.numbers) this.#getUint32(n);
    }
  }

  #u16(value: number): void {
    putU16(scratch, this.at, value);
    this.at += 2;
  }

  #getUint32(value: number): void {
    putU32(scratch, this.at, value);
    this.at += 4;
  }

  #text(text: string): void {
    for (let i = 0; i < text.length; i++) scratch[this.at++] = text.charCodeAt(i);
  }

  #name(name: string, compress = true): void {
    for (let rest = name; rest !== "";) {
      const pointer = this.#names.get(rest);
      if (pointer !== undefined && compress) return this.#u16(0xc000 | pointer);
      if (pointer === undefined && this.at < 0x4000) this.#names.set(rest, this.at);
      const dot = rest.indexOf(".");
      const label = dot < 0 ? rest : rest.slice(0, dot);
      scratch[this.at++] = label.length;
      this.#text(label);
      rest = dot < 0 ? "" : rest.slice(dot + 1);
    }
    scratch[this.at++] = 0;
  }
}

/** An upper bound for the size of the RDATA. */
function sizeOf(d: RecordData): number {
  switch (d.type) {
    case "A":
    case "AAAA":
      return d.address.length;
    case "SRV":
      return 8 + d.target.length;
    case "TXT":
      return 1 + d.text.length;
    case "OTHER":
      return d.parts.reduce((n, part) => n + part.length + 2, 0);
    case "SOA":
      return 24 + d.mname.length + d.rname.length;
    default:
      return 2 + d.target.length;
  }
}

/**
 * Encodes a response in at most `limit` bytes. Omitting an answer or authority record sets TC, but
 * omitting an additional record does not.
 */
export function encodeReply(query: Query, reply: Reply, limit: number): Uint8Array {
  const available = limit - (query.edns ? OPT_BYTES : 0);
  const w = new Writer(Math.max(available, 12 + query.question.length), query);
  let truncated = false;
  const counts = [0, 0, 0];
  [reply.answers, reply.authorities ?? [], reply.additionals ?? []].forEach((section, i) => {
    for (const record of section) {
      if (truncated) return;
      if (w.writeRecord(record)) counts[i]!++;
      else if (i < 2) truncated = true;
      else return;
    }
  });
  const out = new Uint8Array(w.at + (query.edns ? OPT_BYTES : 0));
  out.set(scratch.subarray(0, w.at));
  if (query.edns) writeOpt(out, w.at, reply.rcode, query.edns.dnssecOk);
  putU16(out, 0, query.id);
  putU16(
    out,
    2,
    flagsOf(query, reply.rcode, (reply.authoritative ? AA : 0) | (truncated ? TC : 0)),
  );
  putU16(out, 4, 1);
  counts.forEach((n, i) => {
    putU16(out, 6 + 2 * i, n + (i === 2 && query.edns ? 1 : 0));
  });
  return out;
}

export const flagsOf = (query: Query, rcode: number, extraFlags: number) =>
  QR |
  RA |
  extraFlags |
  (query.recursionDesired ? RD : 0) |
  (query.checkingDisabled ? CD : 0) |
  (rcode & 15);

/** The header-only response to a query that could not be parsed. */
export function encodeError(b: Uint8Array, rcode: number): Uint8Array {
  const out = new Uint8Array(12);
  out.set(b.subarray(0, 2));
  putU16(out, 2, QR | RA | (getUint16(b, 2) & (0x7800 | RD)) | (rcode & 15));
  return out;
}

/** Encodes a query to an upstream server, with EDNS unless `disableEdns` is set. */
export function encodeQuery(
  id: number,
  question: Uint8Array,
  options: { dnssecOk: boolean; checkingDisabled: boolean; disableEdns?: boolean },
): Uint8Array {
  const out = new Uint8Array(12 + question.length + (options.disableEdns ? 0 : OPT_BYTES));
  putU16(out, 0, id);
  putU16(out, 2, RD | AD | (options.checkingDisabled ? CD : 0));
  putU16(out, 4, 1);
  out.set(question, 12);
  if (options.disableEdns) return out;
  putU16(out, 10, 1);
  writeOpt(out, 12 + question.length, 0, options.dnssecOk);
  return out;
}

/** A question section: name, type, class IN. */
export function encodeQuestion(name: string, type: number): Uint8Array {
  const labels = name === "" ? [] : name.split(".");
  const out = new Uint8Array(labels.reduce((n, l) => n + l.length + 1, 1) + 4);
  let at = 0;
  for (const label of labels) {
    out[at++] = label.length;
    for (let i = 0; i < label.length; i++) out[at++] = label.charCodeAt(i);
  }
  putU16(out, at + 1, type);
  putU16(out, at + 3, CLASS_IN);
  return out;
}

export interface ScannedRecord {
  section: "answer" | "authority" | "additional";
  start: number;
  type: number;
  ttlOffset: number;
  rdataOffset: number;
  end: number;
}

export interface ScannedResponse {
  id: number;
  rcode: number;
  truncated: boolean;
  questionEnd: number;
  records: ScannedRecord[];
}

const sections = ["answer", "authority", "additional"] as const;

/**
 * Locates a response's records. Throws WireError unless it is a well-formed response with one
 * question.
 */
export function scanResponse(b: Uint8Array): ScannedResponse {
  if (b.length < 12) throw new WireError("shorter than a header");
  const flags = getUint16(b, 2);
  if (!(flags & QR) || getUint16(b, 4) !== 1) throw new WireError("not a response to one question");
  const questionEnd = skipName(b, 12) + 4;
  const records: ScannedRecord[] = [];
  let at = questionEnd;
  sections.forEach((section, i) => {
    for (let n = getUint16(b, 6 + 2 * i); n > 0; n--) {
      const start = at;
      at = skipName(b, at);
      if (at + 10 > b.length) throw new WireError("record runs past the end");
      const rdataOffset = at + 10;
      const end = rdataOffset + getUint16(b, at + 8);
      if (end > b.length) throw new WireError("record runs past the end");
      records.push({ section, start, type: getUint16(b, at), ttlOffset: at + 4, rdataOffset, end });
      at = end;
    }
  });
  return {
    id: getUint16(b, 0),
    rcode: flags & 15,
    truncated: (flags & TC) !== 0,
    questionEnd,
    records,
  };
}
