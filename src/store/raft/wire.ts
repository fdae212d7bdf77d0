// Encodes the messages between members (kubun.store.MessageBatch of proto/kubun/store/raft.proto).
// Incoming ones are validated here, once, because the core trusts them to be well-formed.

import { Reader, WireError } from "../../api/codec/wire.ts";
import {
  type Configuration,
  type DropReason,
  type Entry,
  EntryType,
  type SnapshotMeta,
} from "./entry.ts";
import type { Message } from "./messages.ts";
import { varintBytes, Writer } from "./protobuf.ts";

const writer = new Writer();

/** Encodes a kubun.store.MessageBatch. */
export function encodeMessages(messages: readonly Message[]): Uint8Array {
  for (const m of messages) writer.message(1, () => writeMessage(writer, m));
  return writer.finish();
}

/**
 * Decodes a kubun.store.MessageBatch. The data of entries and proposals is copied, because a view
 * would keep the whole batch in memory. Unknown message types are skipped.
 *
 * @throws WireError on invalid bytes
 */
export function decodeMessages(bytes: Uint8Array): Message[] {
  const messages: Message[] = [];
  const r = new Reader(bytes);
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field !== 1) r.skip();
    else {
      const m = readMessage(r.nested());
      if (m) messages.push(m);
    }
  }
  return messages;
}

/** Encodes a kubun.store.SnapshotMeta, as a snapshot file or stream has it. */
export function encodeMeta(meta: SnapshotMeta): Uint8Array {
  writeMeta(writer, meta);
  return writer.finish();
}

/** Throws WireError on invalid bytes. */
export function decodeMeta(bytes: Uint8Array): SnapshotMeta {
  return readMeta(new Reader(bytes));
}

const bodyFields = {
  append: 4,
  appendResponse: 5,
  heartbeat: 6,
  heartbeatResponse: 7,
  vote: 8,
  preVote: 8,
  voteResponse: 9,
  preVoteResponse: 9,
  snapshot: 10,
  timeoutNow: 11,
  propose: 12,
  readIndex: 13,
  readIndexResponse: 14,
  transferLeader: 15,
  proposeRefused: 16,
} as const;

/** Indexed by enum value. Unknown values are read as the first. */
const refusals: readonly DropReason[] = [
  "no-leader",
  "transferring",
  "too-much-uncommitted",
  "change-pending",
  "invalid-change",
];

function writeMessage(w: Writer, m: Message): void {
  w.fixed64(1, m.from);
  w.fixed64(2, m.to);
  w.uint(3, m.term);
  w.message(bodyFields[m.type], () => writeBody(w, m));
}

function writeBody(w: Writer, m: Message): void {
  switch (m.type) {
    case "append":
      w.uint(1, m.prevIndex);
      w.uint(2, m.prevTerm);
      w.uint(3, m.commit);
      for (const e of m.entries) writeEntry(w, e);
      break;
    case "appendResponse":
      w.uint(1, m.index);
      w.bool(2, m.rejected);
      w.uint(3, m.hintIndex);
      w.uint(4, m.hintTerm);
      break;
    case "heartbeat":
      w.uint(1, m.commit);
      w.uint(2, m.round);
      w.double(3, m.sentAt);
      break;
    case "heartbeatResponse":
      w.uint(1, m.round);
      w.double(2, m.sentAt);
      w.double(3, m.promise);
      break;
    case "vote":
    case "preVote":
      w.bool(1, m.type === "preVote");
      w.uint(2, m.lastIndex);
      w.uint(3, m.lastTerm);
      w.bool(4, m.transfer);
      break;
    case "voteResponse":
    case "preVoteResponse":
      w.bool(1, m.type === "preVoteResponse");
      w.bool(2, m.granted);
      break;
    case "snapshot":
      writeMeta(w, m.meta);
      break;
    case "timeoutNow":
      break;
    case "propose":
      w.uint(1, m.kind);
      for (const data of m.datas) w.bytes(2, data, true);
      w.uint(3, m.context);
      break;
    case "proposeRefused":
      w.uint(1, m.context);
      w.uint(2, refusals.indexOf(m.refusal));
      break;
    case "readIndex":
      w.uint(1, m.context);
      w.bool(2, m.mode === "lease");
      break;
    case "readIndexResponse":
      w.uint(1, m.context);
      w.uint(2, m.index);
      break;
    case "transferLeader":
      w.fixed64(1, m.target);
  }
}

/**
 * The encoded size of a tag plus the varint `n`, which may be a value or a length prefix. 0 if `n`
 * is 0, because the field is omitted.
 */
const fieldBytes = (n: number): number => (n === 0 ? 0 : 1 + varintBytes(n));

/** Computes the length first, to avoid moving the bytes of every entry. */
function writeEntry(w: Writer, e: Entry): void {
  const size = e.data.length;
  w.messageHeader(
    4,
    fieldBytes(e.index) + fieldBytes(e.term) + fieldBytes(e.type) + fieldBytes(size) + size,
  );
  w.uint(1, e.index);
  w.uint(2, e.term);
  w.uint(3, e.type);
  w.bytes(4, e.data);
}

function writeMeta(w: Writer, meta: SnapshotMeta): void {
  w.uint(1, meta.index);
  w.uint(2, meta.term);
  w.message(3, () => {
    const { voters, outgoing, learners, learnersNext, autoLeave } = meta.configuration;
    w.packedFixed64(1, voters);
    w.packedFixed64(2, outgoing);
    w.packedFixed64(3, learners);
    w.packedFixed64(4, learnersNext);
    w.bool(5, autoLeave);
  });
}

function readMessage(r: Reader): Message | undefined {
  let from = 0n;
  let to = 0n;
  let term = 0;
  let kind = 0;
  let body: Reader | undefined;
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) from = r.fixed64();
    else if (field === 2) to = r.fixed64();
    else if (field === 3) term = r.uint();
    else {
      kind = field;
      body = r.nested();
    }
  }
  return body && readBody(kind, body, { from, to, term });
}

interface Head {
  from: bigint;
  to: bigint;
  term: number;
}

/** Reads a body that only has varint fields, indexed by field number. */
function readNumbers(r: Reader): number[] {
  const numbers = [0, 0, 0, 0, 0];
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field < numbers.length) numbers[field] = r.uint();
    else r.skip();
  }
  return numbers;
}

function readBody(kind: number, r: Reader, head: Head): Message | undefined {
  switch (kind) {
    case bodyFields.append:
      return readAppend(r, head);
    case bodyFields.appendResponse: {
      const [, index, rejected, hintIndex, hintTerm] = readNumbers(r) as [
        number,
        number,
        number,
        number,
        number,
      ];
      return {
        type: "appendResponse",
        ...head,
        index,
        rejected: rejected !== 0,
        hintIndex,
        hintTerm,
      };
    }
    case bodyFields.heartbeat:
      return readHeartbeat(r, head);
    case bodyFields.heartbeatResponse:
      return readHeartbeatResponse(r, head);
    case bodyFields.vote: {
      const [, pre, lastIndex, lastTerm, transfer] = readNumbers(r) as [
        number,
        number,
        number,
        number,
        number,
      ];
      return {
        type: pre ? "preVote" : "vote",
        ...head,
        lastIndex,
        lastTerm,
        transfer: transfer !== 0,
      };
    }
    case bodyFields.voteResponse: {
      const [, pre, granted] = readNumbers(r) as [number, number, number];
      return { type: pre ? "preVoteResponse" : "voteResponse", ...head, granted: granted !== 0 };
    }
    case bodyFields.snapshot:
      return { type: "snapshot", ...head, meta: readMeta(r) };
    case bodyFields.timeoutNow:
      return { type: "timeoutNow", ...head };
    case bodyFields.propose:
      return readPropose(r, head);
    case bodyFields.proposeRefused: {
      const [, context, refusal] = readNumbers(r) as [number, number, number];
      return {
        type: "proposeRefused",
        ...head,
        context,
        refusal: refusals[refusal] ?? "no-leader",
      };
    }
    case bodyFields.readIndex: {
      const [, context, lease] = readNumbers(r) as [number, number, number];
      return { type: "readIndex", ...head, context, mode: lease ? "lease" : "quorum" };
    }
    case bodyFields.readIndexResponse: {
      const [, context, index] = readNumbers(r) as [number, number, number];
      return { type: "readIndexResponse", ...head, context, index };
    }
    case bodyFields.transferLeader: {
      let target = 0n;
      for (let field = r.nextField(); field !== 0; field = r.nextField()) {
        if (field === 1) target = r.fixed64();
        else r.skip();
      }
      return { type: "transferLeader", ...head, target };
    }
  }
  return undefined;
}

function readAppend(r: Reader, head: Head): Message {
  const numbers = [0, 0, 0, 0];
  const entries: Entry[] = [];
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field < 4) numbers[field] = r.uint();
    else if (field === 4) entries.push(readEntry(r.nested()));
    else r.skip();
  }
  const [, prevIndex, prevTerm, commit] = numbers as [number, number, number, number];
  for (const [i, e] of entries.entries()) {
    if (e.index !== prevIndex + 1 + i)
      throw new WireError(`an append after ${prevIndex} has entry ${e.index} at place ${i}`);
  }
  return { type: "append", ...head, prevIndex, prevTerm, commit, entries };
}

function readEntry(r: Reader): Entry {
  let index = 0;
  let term = 0;
  let type = 0;
  let data: Uint8Array = noData;
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) index = r.uint();
    else if (field === 2) term = r.uint();
    else if (field === 3) type = r.uint();
    else if (field === 4) data = r.copyBytes();
    else r.skip();
  }
  return { index, term, type: entryType(type), data };
}

const noData = new Uint8Array(0);

function entryType(n: number): EntryType {
  if (n !== EntryType.normal && n !== EntryType.confChange && n !== EntryType.empty)
    throw new WireError(`an entry has an unknown type ${n}`);
  return n;
}

function readHeartbeat(r: Reader, head: Head): Message {
  let commit = 0;
  let round = 0;
  let sentAt = 0;
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) commit = r.uint();
    else if (field === 2) round = r.uint();
    else if (field === 3) sentAt = r.double();
    else r.skip();
  }
  return { type: "heartbeat", ...head, commit, round, sentAt };
}

function readHeartbeatResponse(r: Reader, head: Head): Message {
  let round = 0;
  let sentAt = 0;
  let promise = 0;
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) round = r.uint();
    else if (field === 2) sentAt = r.double();
    else if (field === 3) promise = r.double();
    else r.skip();
  }
  return { type: "heartbeatResponse", ...head, round, sentAt, promise };
}

function readPropose(r: Reader, head: Head): Message {
  let kind = 0;
  let context = 0;
  const datas: Uint8Array[] = [];
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) kind = r.uint();
    else if (field === 2) datas.push(r.copyBytes());
    else if (field === 3) context = r.uint();
    else r.skip();
  }
  if (kind !== EntryType.normal && kind !== EntryType.confChange)
    throw new WireError(`a proposal has an unknown type ${kind}`);
  return { type: "propose", ...head, kind, datas, context };
}

function readMeta(r: Reader): SnapshotMeta {
  let index = 0;
  let term = 0;
  let configuration = readConfiguration(new Reader(noData));
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    if (field === 1) index = r.uint();
    else if (field === 2) term = r.uint();
    else if (field === 3) configuration = readConfiguration(r.nested());
    else r.skip();
  }
  return { index, term, configuration };
}

function readConfiguration(r: Reader): Configuration {
  const lists: [bigint[], bigint[], bigint[], bigint[]] = [[], [], [], []];
  let autoLeave = false;
  for (let field = r.nextField(); field !== 0; field = r.nextField()) {
    const list = lists[field - 1];
    if (list) r.readRepeatedFixed64(list);
    else if (field === 5) autoLeave = r.bool();
    else r.skip();
  }
  const [voters, outgoing, learners, learnersNext] = lists;
  return { voters, outgoing, learners, learnersNext, autoLeave };
}
