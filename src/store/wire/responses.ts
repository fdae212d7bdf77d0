// Encodes KV and Watch responses directly from the store's types. It computes the size first, and
// then fills one array.
import { numberSize } from "../backend/record.ts";
import { writeKey } from "../mvcc/key.ts";
import type {
  Event,
  MvccOpResult,
  MvccRangeResult,
  MvccTxnResult,
  Version,
} from "../mvcc/types.ts";

/** Returns the varint size of a non-negative safe integer. */
function varintSize(n: number): number {
  let size = 1;
  for (let rest = n; rest >= 0x80; rest /= 0x80) size++;
  return size;
}

function idSize(id: bigint): number {
  const n = BigInt.asUintN(64, id);
  if (n < 0x20_0000_0000_0000n) return varintSize(Number(n));
  return n < 0x100_0000_0000_0000n ? 8 : n < 0x8000_0000_0000_0000n ? 9 : 10;
}

/** The size of a length-delimited field. */
const delimitedFieldSize = (length: number) => 1 + varintSize(length) + length;

let out: Uint8Array;
let at = 0;

/** Starts a message of a known size. */
function begin(size: number): void {
  out = new Uint8Array(size);
  at = 0;
}

function varint(n: number): void {
  let rest = n;
  // Bit operations do not work above 2^31.
  for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 0x80)) out[at++] = (rest % 0x80) | 0x80;
  for (; rest >= 0x80; rest >>>= 7) out[at++] = (rest & 0x7f) | 0x80;
  out[at++] = rest;
}

function writeUintField(tag: number, n: number): void {
  if (n === 0) return;
  out[at++] = tag;
  varint(n);
}

function writeInt64Field(tag: number, value: bigint): void {
  if (value === 0n) return;
  out[at++] = tag;
  let rest = BigInt.asUintN(64, value);
  for (; rest >= 0x20_0000_0000_0000n; rest >>= 7n) out[at++] = Number(rest & 0x7fn) | 0x80;
  varint(Number(rest));
}

function writeFieldHeader(tag: number, size: number): void {
  out[at++] = tag;
  varint(size);
}

/** The response header for one member and term. */
export class ResponseHeader {
  /** The encoded cluster ID and member ID. */
  readonly #identity: Uint8Array;
  readonly term: number;

  constructor(clusterId: bigint, memberId: bigint, term: number) {
    const size = (n: bigint) => (n === 0n ? 0 : 1 + idSize(n));
    begin(size(clusterId) + size(memberId));
    writeInt64Field(0x08, clusterId);
    writeInt64Field(0x10, memberId);
    this.#identity = out;
    this.term = term;
  }

  size(revision: number): number {
    return delimitedFieldSize(this.#length(revision));
  }

  #length(revision: number): number {
    return this.#identity.length + numberSize(revision) + numberSize(this.term);
  }

  write(revision: number): void {
    writeFieldHeader(0x0a, this.#length(revision));
    const identity = this.#identity;
    for (let i = 0; i < identity.length; i++) out[at++] = identity[i]!;
    writeUintField(0x18, revision);
    writeUintField(0x20, this.term);
  }
}

/** The headers of a transaction's inner responses have only the revision. */
const innerHeader = new ResponseHeader(0n, 0n, 0);

function keyValueSize(v: Version): number {
  let size = numberSize(v.createRevision) + numberSize(v.modRevision) + numberSize(v.version);
  if (v.keyString.length > 0) size += delimitedFieldSize(v.keyString.length);
  if (v.valueLength > 0) size += delimitedFieldSize(v.valueLength);
  if (v.lease !== 0n) size += 1 + idSize(v.lease);
  return size;
}

function writeKeyValue(tag: number, v: Version): void {
  writeFieldHeader(tag, keyValueSize(v));
  const { keyString, valueLength } = v;
  if (keyString.length > 0) {
    writeFieldHeader(0x0a, keyString.length);
    writeKey(keyString, out, at);
    at += keyString.length;
  }
  writeUintField(0x10, v.createRevision);
  writeUintField(0x18, v.modRevision);
  writeUintField(0x20, v.version);
  if (valueLength > 0) {
    writeFieldHeader(0x2a, valueLength);
    v.copyValue(out, at);
    at += valueLength;
  }
  writeInt64Field(0x30, v.lease);
}

const keyValuesSize = (kvs: readonly Version[]): number => {
  let size = 0;
  for (const v of kvs) size += delimitedFieldSize(keyValueSize(v));
  return size;
};

export function putResponse(
  header: ResponseHeader,
  revision: number,
  prevKv: Version | undefined,
): Uint8Array {
  begin(header.size(revision) + (prevKv ? delimitedFieldSize(keyValueSize(prevKv)) : 0));
  header.write(revision);
  if (prevKv) writeKeyValue(0x12, prevKv);
  return out;
}

const rangeSize = (a: MvccRangeResult) =>
  keyValuesSize(a.kvs) + (a.more ? 2 : 0) + numberSize(a.count);

function writeRangeBody(a: MvccRangeResult): void {
  for (const v of a.kvs) writeKeyValue(0x12, v);
  writeUintField(0x18, a.more ? 1 : 0);
  writeUintField(0x20, a.count);
}

export function rangeResponse(
  header: ResponseHeader,
  revision: number,
  answer: MvccRangeResult,
): Uint8Array {
  begin(header.size(revision) + rangeSize(answer));
  header.write(revision);
  writeRangeBody(answer);
  return out;
}

/**
 * Splits a range result into RangeStreamResponse messages. Each has at most `maxBytes` of keys and
 * values, or a single larger pair.
 */
export function* rangeStreamResponses(
  header: ResponseHeader,
  answer: MvccRangeResult,
  maxBytes: number,
): Generator<Uint8Array> {
  const { kvs, revision } = answer;
  let from = 0;
  let size = 0;
  for (const [i, v] of kvs.entries()) {
    const entrySize = delimitedFieldSize(keyValueSize(v));
    if (i > from && size + entrySize > maxBytes) {
      begin(delimitedFieldSize(size));
      writeFieldHeader(0x0a, size);
      for (; from < i; from++) writeKeyValue(0x12, kvs[from]!);
      yield out;
      size = 0;
    }
    size += entrySize;
  }
  const last = { ...answer, kvs: kvs.slice(from) };
  size = header.size(revision) + rangeSize(last);
  begin(delimitedFieldSize(size));
  writeFieldHeader(0x0a, size);
  header.write(revision);
  writeRangeBody(last);
  yield out;
}

const deleteSize = (deleted: number, prevKvs: readonly Version[]) =>
  numberSize(deleted) + keyValuesSize(prevKvs);

function writeDeleteBody(deleted: number, prevKvs: readonly Version[]): void {
  writeUintField(0x10, deleted);
  for (const v of prevKvs) writeKeyValue(0x1a, v);
}

export function deleteResponse(
  header: ResponseHeader,
  revision: number,
  deleted: number,
  prevKvs: readonly Version[],
): Uint8Array {
  begin(header.size(revision) + deleteSize(deleted, prevKvs));
  header.write(revision);
  writeDeleteBody(deleted, prevKvs);
  return out;
}

const ops = { range: 0x0a, put: 0x12, delete: 0x1a, txn: 0x22 } as const;

/** etcd leaves a nested transaction's header empty. */
const innerRevision = (a: MvccOpResult) => (a.type === "txn" ? 0 : a.revision);

/** The size of an operation's response, without its tag and length. */
function opSize(a: MvccOpResult): number {
  const header = innerHeader.size(innerRevision(a));
  switch (a.type) {
    case "range":
      return header + rangeSize(a);
    case "put":
      return header + (a.prevKv ? delimitedFieldSize(keyValueSize(a.prevKv)) : 0);
    case "delete":
      return header + deleteSize(a.deleted, a.prevKvs);
    case "txn":
      return header + txnSize(a);
  }
}

function txnSize(a: MvccTxnResult): number {
  let size = a.succeeded ? 2 : 0;
  for (const result of a.results) size += delimitedFieldSize(delimitedFieldSize(opSize(result)));
  return size;
}

function writeTxnBody(a: MvccTxnResult): void {
  writeUintField(0x10, a.succeeded ? 1 : 0);
  for (const result of a.results) {
    const size = opSize(result);
    writeFieldHeader(0x1a, delimitedFieldSize(size));
    writeFieldHeader(ops[result.type], size);
    innerHeader.write(innerRevision(result));
    if (result.type === "range") writeRangeBody(result);
    else if (result.type === "put") {
      if (result.prevKv) writeKeyValue(0x12, result.prevKv);
    } else if (result.type === "delete") writeDeleteBody(result.deleted, result.prevKvs);
    else writeTxnBody(result);
  }
}

export function txnResponse(header: ResponseHeader, answer: MvccTxnResult): Uint8Array {
  begin(header.size(answer.revision) + txnSize(answer));
  header.write(answer.revision);
  writeTxnBody(answer);
  return out;
}

/** Bytes that an event takes in a response, without its tag and length. */
export function eventSize(e: Event, prevKv: boolean): number {
  return (
    (e.type === "delete" ? 2 : 0) +
    delimitedFieldSize(keyValueSize(e.kv)) +
    (prevKv && e.prevKv ? delimitedFieldSize(keyValueSize(e.prevKv)) : 0)
  );
}

/**
 * Encodes a watch response with the events in [from, to).
 *
 * @param watchId encoded in two's complement if negative
 */
export function watchEvents(
  header: ResponseHeader,
  revision: number,
  watchId: bigint,
  events: readonly Event[],
  from: number,
  to: number,
  options: { prevKv: boolean; fragment: boolean },
): Uint8Array {
  const { prevKv, fragment } = options;
  let size =
    header.size(revision) + (watchId === 0n ? 0 : 1 + idSize(watchId)) + (fragment ? 2 : 0);
  for (let i = from; i < to; i++) size += delimitedFieldSize(eventSize(events[i]!, prevKv));
  begin(size);
  header.write(revision);
  writeInt64Field(0x10, watchId);
  writeUintField(0x38, fragment ? 1 : 0);
  for (let i = from; i < to; i++) {
    const e = events[i]!;
    writeFieldHeader(0x5a, eventSize(e, prevKv));
    writeUintField(0x08, e.type === "delete" ? 1 : 0);
    writeKeyValue(0x12, e.kv);
    if (prevKv && e.prevKv) writeKeyValue(0x1a, e.prevKv);
  }
  return out;
}
