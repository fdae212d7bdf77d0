// Encodes commands as the data of log entries. The first byte selects the encoding:
//
//   0x01  the binary format defined in this file, with varints and length-prefixed bytes
//   0x02  an anonymous client's TxnRequest follows, unchanged
//   0x0a  an anonymous client's PutRequest: 0x0a is the tag of its key

import { copyBytes } from "../../platform/bytes.ts";
import { type AuthChange, type AuthInfo, anonymous } from "../auth/types.ts";
import { keyTextAt } from "../mvcc/key.ts";
import {
  type Compare,
  NO_LEASE,
  noBytes,
  type Op,
  PutInPlace,
  type RangeRequest,
  type TxnRequest,
} from "../mvcc/types.ts";
import { readPutRequest, readTxnRequest } from "../wire/requests.ts";
import type { Command, RawRequest } from "./command.ts";

const VERSION = 1;
const empty: readonly never[] = [];
const TXN_REQUEST = 2;
const PUT_REQUEST = 0x0a;
const kinds = [
  "txn",
  "compact",
  "leaseGrant",
  "leaseRevoke",
  "alarm",
  "auth",
  "memberPublish",
  "memberUpdate",
  "clusterVersion",
  "downgrade",
] as const;
/** Set in the kind byte if the command has a user. */
const HAS_USER = 0x80;
const opTypes = ["range", "put", "delete", "txn"] as const;
const targets = ["modRevision", "createRevision", "version", "value", "lease"] as const;
const comparisons = ["=", "!=", ">", "<"] as const;
const sorts = ["key", "version", "create", "mod", "value"] as const;
const alarms = ["nospace", "corrupt"] as const;

class Writer {
  #bytes = new Uint8Array(4096);
  #at = 0;

  /** Reserves a prefix for the caller. */
  skip(n: number): void {
    this.#ensureCapacity(n);
    this.#at += n;
  }

  /** Returns a copy of the written bytes, and resets the writer. */
  finish(): Uint8Array {
    const out = copyBytes(this.#bytes, 0, this.#at);
    this.#at = 0;
    if (this.#bytes.length > 1 << 20) this.#bytes = new Uint8Array(4096);
    return out;
  }

  byte(n: number): void {
    this.#ensureCapacity(1);
    this.#bytes[this.#at++] = n;
  }

  /** Writes a non-negative safe integer as a varint. */
  varint(n: number): void {
    this.#ensureCapacity(8);
    let rest = n;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80))
      this.#bytes[this.#at++] = (rest % 0x80) | 0x80;
    this.#bytes[this.#at++] = rest;
  }

  /** Writes a fixed-size 64-bit integer. */
  int64(n: bigint): void {
    this.#ensureCapacity(8);
    new DataView(this.#bytes.buffer).setBigInt64(this.#at, n, true);
    this.#at += 8;
  }

  bytes(b: Uint8Array): void {
    this.varint(b.length);
    this.#ensureCapacity(b.length);
    this.#bytes.set(b, this.#at);
    this.#at += b.length;
  }

  text(s: string): void {
    this.bytes(new TextEncoder().encode(s));
  }

  #ensureCapacity(n: number): void {
    if (this.#at + n <= this.#bytes.length) return;
    const grown = new Uint8Array(Math.max(this.#bytes.length * 2, this.#at + n));
    grown.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = grown;
  }
}

class Reader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at = 0;
  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.#at = at;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  byte(): number {
    return this.#view.getUint8(this.#at++);
  }

  varint(): number {
    let n = 0;
    for (let scale = 1; ; scale *= 0x80) {
      const b = this.byte();
      n += (b & 0x7f) * scale;
      if (b < 0x80) return n;
    }
  }

  int64(): bigint {
    const n = this.#view.getBigInt64(this.#at, true);
    this.#at += 8;
    return n;
  }

  /** A key as a Latin-1 string. */
  key(): string {
    const length = this.varint();
    if (this.#at + length > this.#bytes.length) throw new RangeError("a command ends early");
    this.#at += length;
    return keyTextAt(this.#bytes, this.#at - length, this.#at);
  }

  /** Returns a copy, because a view would keep the whole WAL segment in memory. */
  bytes(): Uint8Array {
    const length = this.varint();
    if (this.#at + length > this.#bytes.length) throw new RangeError("a command ends early");
    this.#at += length;
    return copyBytes(this.#bytes, this.#at - length, this.#at);
  }

  text(): string {
    return new TextDecoder().decode(this.bytes());
  }
}

const writer = new Writer();

/** @param headroom the number of bytes to reserve in front */
export function encodeCommand(command: Command, headroom = 0): Uint8Array {
  if (command.type === "txn" && command.rawRequest && command.authInfo?.user === "")
    return encodeRawRequest(command.rawRequest, headroom);
  const w = writer;
  w.skip(headroom);
  w.byte(VERSION);
  w.byte(kinds.indexOf(command.type) | (command.authInfo ? HAS_USER : 0));
  if (command.authInfo) {
    w.bytes(
      command.authInfo.user === "" ? noBytes : new TextEncoder().encode(command.authInfo.user),
    );
    w.varint(command.authInfo.revision);
  }
  switch (command.type) {
    case "txn":
      writeTxn(w, command);
      break;
    case "compact":
      w.varint(command.revision);
      break;
    case "leaseGrant":
      w.int64(command.id);
      w.varint(command.ttl);
      break;
    case "leaseRevoke":
      w.int64(command.id);
      break;
    case "alarm":
      w.byte(command.raise ? 1 : 0);
      w.int64(command.alarm.memberId);
      w.byte(alarms.indexOf(command.alarm.kind));
      break;
    case "auth":
      // Auth changes are rare, so JSON suffices.
      w.text(JSON.stringify(command.change));
      break;
    case "memberPublish":
      w.int64(command.id);
      w.text(command.name);
      writeTexts(w, command.clientUrls);
      break;
    case "memberUpdate":
      w.int64(command.id);
      writeTexts(w, command.peerUrls);
      break;
    case "clusterVersion":
      w.text(command.version);
      break;
    case "downgrade":
      w.text(command.target);
      break;
  }
  return w.finish();
}

/**
 * Throws on invalid bytes.
 *
 * @param at the command's offset
 * @param mayRetain whether the store may retain `bytes` instead of copying from them
 */
export function decodeCommand(bytes: Uint8Array, at = 0, mayRetain = false): Command {
  const request =
    bytes[at] === PUT_REQUEST || bytes[at] === TXN_REQUEST
      ? readRequest(bytes, at, mayRetain)
      : undefined;
  if (request) return request;
  const r = new Reader(bytes, at);
  const version = r.byte();
  if (version !== VERSION)
    throw new Error(`a log entry has encoding ${version}, which a newer version of kubun wrote`);
  const kind = r.byte();
  const authInfo = kind & HAS_USER ? readAuthInfo(r) : undefined;
  const command = readChange(r, nameAt(kinds, kind & ~HAS_USER));
  if (authInfo) command.authInfo = authInfo;
  return command;
}

function readAuthInfo(r: Reader): AuthInfo {
  const user = r.bytes();
  const revision = r.varint();
  return user.length === 0 ? anonymous : { user: new TextDecoder().decode(user), revision };
}

function readChange(r: Reader, type: Command["type"]): Command {
  switch (type) {
    case "txn":
      return { type, ...readTxn(r) };
    case "compact":
      return { type, revision: r.varint() };
    case "leaseGrant":
      return { type, id: r.int64(), ttl: r.varint() };
    case "leaseRevoke":
      return { type, id: r.int64() };
    case "alarm":
      return {
        type,
        raise: r.byte() === 1,
        alarm: { memberId: BigInt.asUintN(64, r.int64()), kind: nameAt(alarms, r.byte()) },
      };
    case "auth":
      return { type, change: JSON.parse(r.text()) as AuthChange };
    case "memberPublish":
      return {
        type,
        id: BigInt.asUintN(64, r.int64()),
        name: r.text(),
        clientUrls: readList(r, (r) => r.text()),
      };
    case "memberUpdate":
      return { type, id: BigInt.asUintN(64, r.int64()), peerUrls: readList(r, (r) => r.text()) };
    case "clusterVersion":
      return { type, version: r.text() };
    case "downgrade":
      return { type, target: r.text() };
  }
}

function writeTexts(w: Writer, texts: readonly string[]): void {
  w.varint(texts.length);
  for (const text of texts) w.text(text);
}

type LoggedMessage = "PutRequest" | "TxnRequest";

/** Where a request begins in its entry. A put needs no marker: it starts with its key's tag. */
export const requestOffset = (message: LoggedMessage, headroom: number): number =>
  message === "PutRequest" ? headroom : headroom + 1;

/**
 * Makes a log entry of a request. The caller parses the request in place from that entry.
 *
 * @param start where the request begins in `bytes`: 0, or its `requestOffset`, which saves a copy
 */
export function requestToEntry(
  message: LoggedMessage,
  bytes: Uint8Array,
  headroom: number,
  start = 0,
): RawRequest & { at: number } {
  const at = requestOffset(message, headroom);
  let entry = bytes;
  if (start === 0) {
    entry = new Uint8Array(at + bytes.length);
    entry.set(bytes, at);
  }
  if (at > headroom) entry[headroom] = TXN_REQUEST;
  return { entry, headroom, at };
}

function encodeRawRequest(request: RawRequest, headroom: number): Uint8Array {
  if (request.headroom === headroom) return request.entry;
  const entry = new Uint8Array(headroom + request.entry.length - request.headroom);
  entry.set(request.entry.subarray(request.headroom), headroom);
  return entry;
}

function readRequest(bytes: Uint8Array, at: number, mayRetain: boolean): Command | undefined {
  // A view would keep the whole WAL segment in memory.
  const source = mayRetain ? bytes : copyBytes(bytes, at);
  const from = mayRetain ? at : 0;
  if (source[from] === TXN_REQUEST) {
    const txn = readTxnRequest(source, from + 1);
    return txn && { type: "txn", authInfo: anonymous, ...txn };
  }
  const put = readPutRequest(source, from);
  return (
    put && { type: "txn", authInfo: anonymous, compare: empty, success: [put], failure: empty }
  );
}

function nameAt<const T extends readonly string[]>(names: T, index: number): T[number] {
  const name = names[index];
  if (name === undefined) throw new RangeError(`a command has an unknown code ${index}`);
  return name;
}

function writeTxn(w: Writer, txn: TxnRequest): void {
  w.varint(txn.compare.length);
  for (const c of txn.compare) writeCompare(w, c);
  for (const ops of [txn.success, txn.failure]) {
    w.varint(ops.length);
    for (const op of ops) writeOp(w, op);
  }
}

function readTxn(r: Reader): TxnRequest {
  return {
    compare: readList(r, readCompare),
    success: readList(r, readOp),
    failure: readList(r, readOp),
  };
}

function readList<T>(r: Reader, read: (r: Reader) => T): T[] {
  const list: T[] = [];
  // Don't preallocate: a corrupt count could exhaust memory.
  for (let left = r.varint(); left > 0; left--) list.push(read(r));
  return list;
}

function writeCompare(w: Writer, c: Compare): void {
  w.byte(targets.indexOf(c.target) | (comparisons.indexOf(c.op) << 3) | (c.end ? 0x80 : 0));
  w.bytes(c.key);
  if (c.target === "value") w.bytes(c.value);
  else if (c.target === "lease") w.int64(c.value);
  else w.int64(BigInt(c.value));
  if (c.end) w.bytes(c.end);
}

function readCompare(r: Reader): Compare {
  const code = r.byte();
  const target = nameAt(targets, code & 7);
  const op = nameAt(comparisons, (code >> 3) & 3);
  const key = r.bytes();
  const value = target === "value" ? r.bytes() : target === "lease" ? r.int64() : Number(r.int64());
  const end = code & 0x80 ? r.bytes() : undefined;
  return { key, op, target, value, end } as Compare;
}

function writeOp(w: Writer, op: Op): void {
  const kind = opTypes.indexOf(op.type);
  if (op.type === "put") {
    const { ignoreValue, ignoreLease } = op as { ignoreValue?: boolean; ignoreLease?: boolean };
    w.byte(
      kind |
        (op.lease ? 4 : 0) |
        (op.prevKv ? 8 : 0) |
        (ignoreValue ? 16 : 0) |
        (ignoreLease ? 32 : 0),
    );
    w.bytes(op.key);
    w.bytes(op.value);
    if (op.lease) w.int64(op.lease);
  } else if (op.type === "delete") {
    w.byte(kind | (op.end ? 4 : 0) | (op.prevKv ? 8 : 0));
    w.bytes(op.key);
    if (op.end) w.bytes(op.end);
  } else if (op.type === "range") {
    w.byte(kind);
    writeRange(w, op);
  } else {
    w.byte(kind);
    writeTxn(w, op);
  }
}

function readOp(r: Reader): Op {
  const code = r.byte();
  const type = nameAt(opTypes, code & 3);
  if (type === "txn") return { type, ...readTxn(r) };
  if (type === "range") return { type, ...readRange(r) };
  if (type === "delete")
    return {
      type,
      key: r.bytes(),
      end: code & 4 ? r.bytes() : undefined,
      prevKv: (code & 8) !== 0,
    };
  const key = r.key();
  const value = r.bytes();
  const lease = code & 4 ? r.int64() : NO_LEASE;
  const flags = {
    prevKv: (code & 8) !== 0,
    ignoreValue: (code & 16) !== 0,
    ignoreLease: (code & 32) !== 0,
  };
  return new PutInPlace(key, value, 0, value.length, lease, flags);
}

function writeRange(w: Writer, op: RangeRequest): void {
  const sort = op.sort ? 8 | (op.sort.descending ? 16 : 0) | (op.sort.pageOnly ? 32 : 0) : 0;
  const negative = (op.revision ?? 0) < 0 ? 64 : 0;
  w.byte((op.end ? 1 : 0) | (op.keysOnly ? 2 : 0) | (op.countOnly ? 4 : 0) | sort | negative);
  w.bytes(op.key);
  if (op.end) w.bytes(op.end);
  w.varint(Math.max(0, op.limit ?? 0));
  w.varint(Math.max(0, op.revision ?? 0));
  if (op.sort) w.byte(sorts.indexOf(op.sort.target));
  for (const n of [
    op.minModRevision,
    op.maxModRevision,
    op.minCreateRevision,
    op.maxCreateRevision,
  ])
    w.varint(Math.max(0, n ?? 0));
}

function readRange(r: Reader): RangeRequest {
  const flags = r.byte();
  const key = r.bytes();
  const end = flags & 1 ? r.bytes() : undefined;
  const limit = r.varint();
  const absolute = r.varint();
  const revision = flags & 64 ? -1 : absolute;
  const sort =
    flags & 8
      ? {
          target: nameAt(sorts, r.byte()),
          descending: (flags & 16) !== 0,
          pageOnly: (flags & 32) !== 0,
        }
      : undefined;
  const [minModRevision, maxModRevision, minCreateRevision, maxCreateRevision] = [
    r.varint(),
    r.varint(),
    r.varint(),
    r.varint(),
  ];
  return {
    key,
    end,
    limit,
    revision,
    sort,
    keysOnly: (flags & 2) !== 0,
    countOnly: (flags & 4) !== 0,
    minModRevision,
    maxModRevision,
    minCreateRevision,
    maxCreateRevision,
  };
}
