// The fast path for decoding KV requests, without intermediate objects. Unusual encodings fall back
// to protobuf-es (server/messages.ts), which defines their meaning and errors.

import { leaveFastPath, type Reader, tryFastDecode } from "../../api/codec/wire.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { keyTextAt } from "../mvcc/key.ts";
import {
  type Compare,
  type Op,
  PutInPlace,
  type RangeRequest,
  type TxnRequest,
} from "../mvcc/types.ts";

type RangeOp = { type: "range" } & RangeRequest;
type DeleteOp = Extract<Op, { type: "delete" }>;

const empty: readonly never[] = [];
const noKey: Uint8Array = new Uint8Array(0);

/** Decodes a put that starts with its key. The result retains the request's bytes. */
export const readPutRequest = (bytes: Uint8Array, at = 0): PutInPlace | undefined =>
  bytes[at] === 0x0a ? tryFastDecode(bytes, at, readPut) : undefined;

export const readRangeRequest = (bytes: Uint8Array): RangeOp | undefined =>
  tryFastDecode(bytes, 0, readRange);

export const readDeleteRequest = (bytes: Uint8Array): DeleteOp | undefined =>
  tryFastDecode(bytes, 0, readDelete);

/** Decodes a TxnRequest at offset `at`. The result may retain `bytes`. */
export const readTxnRequest = (bytes: Uint8Array, at = 0): TxnRequest | undefined =>
  tryFastDecode(bytes, at, readTxn);

/**
 * Reads a varint below `limit`. Fast-path requests are stored in the Raft log verbatim, and older
 * releases must decode them too.
 */
function readNumber(r: Reader, limit = 2 ** 49): number {
  const value = r.uint();
  return value < limit ? value : leaveFastPath();
}

const readFlag = (r: Reader): boolean => readNumber(r, 2) === 1;

function readPut(r: Reader): PutInPlace {
  const { source } = r;
  let keyString = "";
  let valueStart = 0;
  let valueEnd = 0;
  let lease = 0n;
  let prevKv = false;
  let ignoreValue = false;
  let ignoreLease = false;
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) keyString = keyTextAt(source, r.skipDelimited(), r.position);
    else if (field === 2) {
      valueStart = r.skipDelimited();
      valueEnd = r.position;
    } else if (field === 3) lease = r.int64();
    else if (field === 4) prevKv = readFlag(r);
    else if (field === 5) ignoreValue = readFlag(r);
    else if (field === 6) ignoreLease = readFlag(r);
    else leaveFastPath();
  }
  const flags =
    prevKv || ignoreValue || ignoreLease ? { prevKv, ignoreValue, ignoreLease } : undefined;
  // Copy a small value, so that it does not retain a large request.
  if ((valueEnd - valueStart) * 2 < source.length && source.length > 256) {
    const value = copyBytes(source, valueStart, valueEnd);
    return new PutInPlace(keyString, value, 0, value.length, lease, flags);
  }
  return new PutInPlace(keyString, source, valueStart, valueEnd, lease, flags);
}

/** An empty range end means none. */
function readEnd(r: Reader): Uint8Array | undefined {
  const bytes = r.copyBytes();
  return bytes.length > 0 ? bytes : undefined;
}

function readRange(r: Reader): RangeOp {
  const op: RangeOp = { type: "range", key: noKey, end: undefined, serializable: false };
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) op.key = r.copyBytes();
    else if (field === 2) op.end = readEnd(r);
    else if (field === 3) op.limit = readNumber(r);
    else if (field === 4) op.revision = readNumber(r);
    else if (field === 7) op.serializable = readFlag(r);
    else if (field === 8) op.keysOnly = readFlag(r);
    else if (field === 9) op.countOnly = readFlag(r);
    // Sorting and bounds are rare.
    else leaveFastPath();
  }
  return op;
}

function readDelete(r: Reader): DeleteOp {
  const op = {
    type: "delete" as const,
    key: noKey,
    end: undefined as Uint8Array | undefined,
    prevKv: false,
  };
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) op.key = r.copyBytes();
    else if (field === 2) op.end = readEnd(r);
    else if (field === 3) op.prevKv = readFlag(r);
    else leaveFastPath();
  }
  return op;
}

/** Most lists have one item, and a push to an empty array would allocate it a second time. */
function append<T>(list: T[] | undefined, item: T): T[] {
  if (!list) return [item];
  list.push(item);
  return list;
}

function readTxn(r: Reader): TxnRequest {
  let compare: Compare[] | undefined;
  let success: Op[] | undefined;
  let failure: Op[] | undefined;
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) compare = append(compare, readCompare(r.nested()));
    else if (field === 2) success = append(success, readOp(r.nested()));
    else if (field === 3) failure = append(failure, readOp(r.nested()));
    else leaveFastPath();
  }
  return { compare: compare ?? empty, success: success ?? empty, failure: failure ?? empty };
}

function readOp(r: Reader): Op {
  const field = r.nextField();
  const request = r.nested();
  // Leave repeated oneof fields to protobuf-es.
  if (!r.done) leaveFastPath();
  if (field === 1) return readRange(request);
  if (field === 2) return readPut(request);
  if (field === 3) return readDelete(request);
  return field === 4 ? { type: "txn", ...readTxn(request) } : leaveFastPath();
}

const results = ["=", ">", "<", "!="] as const;
/** Protobuf fields 4 and up hold the operand for each of these targets. */
const targets = ["version", "createRevision", "modRevision", "value", "lease"] as const;

function readCompare(r: Reader): Compare {
  let result = 0;
  let target = 0;
  let key: Uint8Array = noKey;
  let end: Uint8Array | undefined;
  let valueField = 0;
  let value: number | bigint | Uint8Array = 0;
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) result = readNumber(r, results.length);
    else if (field === 2) target = readNumber(r);
    else if (field === 3) key = r.copyBytes();
    else if (field === 64) end = readEnd(r);
    else if (field <= 8) {
      value = field === 7 ? r.copyBytes() : field === 8 ? r.int64() : readNumber(r);
      valueField = field;
    } else leaveFastPath();
  }
  if (valueField !== 4 + target) leaveFastPath();
  return { key, end, op: results[result], target: targets[target], value } as Compare;
}
