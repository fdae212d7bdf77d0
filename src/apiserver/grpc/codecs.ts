// Splits JSON and protobuf REST responses into their objects, without decoding those.

import { decodeMessage, unwrapMessage } from "../../api/codec/protobuf-decode.ts";
import { Reader } from "../../api/codec/wire.ts";
import type { ListMeta } from "../../api/gen/meta/v1.ts";
import { messageSchema } from "../../api/schema.ts";
import type { Status } from "../../api/status.ts";
import { Buffer } from "../../platform/buffer.ts";
import { Encoding, WatchEvent_Type as Type } from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { RpcError } from "../../rpc/model/types.ts";
import { enumValue, rpcErrorFromBody, rpcErrorFromStatus } from "./errors.ts";
import { elementsOf, membersOf } from "./json-parts.ts";

export interface KindName {
  apiVersion: string;
  kind: string;
}

export interface EncodedObject extends KindName {
  encoding: "json" | "protobuf";
  bytes: Uint8Array;
}

export interface ListPage {
  kind: string;
  items: EncodedObject[];
  resourceVersion: string;
  continue: string;
  remainingItemCount?: number | undefined;
}

export interface EncodedEvent {
  type: Type;
  object: EncodedObject;
}

/** An object encoding: JSON or protobuf. */
export interface ObjectCodec {
  readonly encoding: EncodedObject["encoding"];
  /** The Accept header. */
  readonly accept: string;
  object(body: Uint8Array): EncodedObject;
  list(body: Uint8Array): ListPage;
  /** The end of the watch's frame that begins at `start`, or 0 if it is incomplete. */
  frameEnd(bytes: Buffer, start: number): number;
  /**
   * Decodes a frame of a watch. An ERROR event becomes an RpcError.
   * @param known the kind of the watch's earlier events, which saves looking for it
   */
  event(frame: Buffer, known: KindName | undefined): EncodedEvent | RpcError;
}

const types: Readonly<Record<string, Type>> = {
  ADDED: Type.ADDED,
  MODIFIED: Type.MODIFIED,
  DELETED: Type.DELETED,
  BOOKMARK: Type.BOOKMARK,
};

const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

const stringOf = (member: Buffer | undefined): string =>
  member ? String(JSON.parse(member.toString())) : "";

const typeMetaOf = (members: Map<string, Buffer>): KindName => ({
  apiVersion: stringOf(members.get("apiVersion")),
  kind: stringOf(members.get("kind")),
});

/** Stops as soon as it has both, which is usually before the object's content. */
function kindOfObject(object: Buffer): KindName {
  return typeMetaOf(membersOf(object, (found) => found.has("kind") && found.has("apiVersion")));
}

const itemKindOf = ({ apiVersion, kind }: KindName): KindName => ({
  apiVersion,
  kind: kind.replace(/List$/, ""),
});

const NEWLINE = 10;

const asJson = ({ apiVersion, kind }: KindName, text: Buffer): EncodedObject => ({
  apiVersion,
  kind,
  encoding: "json",
  bytes: text.at(-1) === NEWLINE ? text.subarray(0, -1) : text,
});

/** How kubun and upstream begin an event. Recognizing it saves scanning the object. */
const EVENT_START = /^\{"type":"(\w+)","object":/;
const MAX_EVENT_START = '{"type":"MODIFIED","object":'.length;

function splitEvent(line: Buffer): { type: string; object: Buffer } {
  const start = EVENT_START.exec(line.toString("latin1", 0, MAX_EVENT_START));
  if (start) return { type: start[1]!, object: line.subarray(start[0].length, -"}\n".length) };
  const members = membersOf(line);
  return { type: stringOf(members.get("type")), object: members.get("object")! };
}

const json: ObjectCodec = {
  encoding: "json",
  accept: "application/json",
  object: (body) => asJson(kindOfObject(bufferOf(body)), bufferOf(body)),
  list(body) {
    const members = membersOf(bufferOf(body));
    const metadata = JSON.parse(String(members.get("metadata") ?? "{}")) as ListMeta;
    const list = members.get("items");
    const items = list && list[0] === "[".charCodeAt(0) ? elementsOf(list) : [];
    const listKind = typeMetaOf(members);
    // Custom resources name their kind, which need not be a part of their list's kind.
    const ownKind = items[0] && kindOfObject(items[0]);
    const itemKind = ownKind?.kind ? ownKind : itemKindOf(listKind);
    return {
      kind: listKind.kind,
      items: items.map((item) => asJson(itemKind, item)),
      resourceVersion: metadata.resourceVersion ?? "",
      continue: metadata.continue ?? "",
      remainingItemCount: metadata.remainingItemCount,
    };
  },
  frameEnd: (bytes, start) => bytes.indexOf(NEWLINE, start) + 1,
  event(frame, known) {
    const { type: name, object } = splitEvent(frame);
    const type = types[name];
    if (type === undefined) return rpcErrorFromStatus(JSON.parse(String(object)) as Status);
    return { type, object: asJson(known ?? kindOfObject(object), object) };
  },
};

/** A message's length-delimited fields, by number. */
function fieldsOf(message: Uint8Array): Map<number, Uint8Array[]> {
  const found = new Map<number, Uint8Array[]>();
  const reader = new Reader(message);
  while (!reader.done) {
    const tag = reader.varint();
    if (tag % 8 !== 2) {
      reader.skip(tag % 8);
      continue;
    }
    const number = tag >>> 3;
    const before = found.get(number);
    if (before) before.push(reader.bytes());
    else found.set(number, [reader.bytes()]);
  }
  return found;
}

const asProtobuf = ({ apiVersion, kind }: KindName, bytes: Uint8Array): EncodedObject => ({
  apiVersion,
  kind,
  encoding: "protobuf",
  bytes,
});

const LIST_META = "k8s.io.apimachinery.pkg.apis.meta.v1.ListMeta";
const LENGTH_PREFIX = 4;

const protobuf: ObjectCodec = {
  encoding: "protobuf",
  accept: "application/vnd.kubernetes.protobuf",
  object(body) {
    const envelope = unwrapMessage(body);
    return asProtobuf(envelope, envelope.raw);
  },
  list(body) {
    const envelope = unwrapMessage(body);
    // In every list type of k8s.io/api, protobuf field 1 is the metadata and field 2 holds the
    // items.
    const list = fieldsOf(envelope.raw);
    const metadata: ListMeta = decodeMessage(
      messageSchema(LIST_META),
      list.get(1)?.[0] ?? new Uint8Array(),
    );
    const itemKind = itemKindOf(envelope);
    return {
      kind: envelope.kind,
      items: (list.get(2) ?? []).map((item) => asProtobuf(itemKind, item)),
      resourceVersion: metadata.resourceVersion ?? "",
      continue: metadata.continue ?? "",
      remainingItemCount: metadata.remainingItemCount,
    };
  },
  frameEnd(bytes, start) {
    if (bytes.length < start + LENGTH_PREFIX) return 0;
    const end = start + LENGTH_PREFIX + bytes.readUInt32BE(start);
    return bytes.length < end ? 0 : end;
  },
  event(frame) {
    const event = fieldsOf(frame.subarray(LENGTH_PREFIX));
    const type = types[bufferOf(event.get(1)![0]!).toString()];
    const raw = fieldsOf(event.get(2)![0]!).get(1)![0]!;
    return type === undefined ? rpcErrorFromBody(500, raw) : { type, object: protobuf.object(raw) };
  },
};

const codecs: Readonly<Record<Encoding, ObjectCodec>> = {
  [Encoding.UNSPECIFIED]: json,
  [Encoding.JSON]: json,
  [Encoding.PROTOBUF]: protobuf,
};

export const codecFor = (encoding: Encoding): ObjectCodec =>
  enumValue("encoding", codecs, encoding);

/** A batch ends at this size, to stay below the 4 MiB that clients accept in one message. */
const BATCH_BYTES = 256 * 1024;

/** Splits the body of a watch into its events. */
export class EventSplitter {
  readonly #codec: ObjectCodec;
  #partialFrame: Buffer | undefined;
  #kind: KindName | undefined;

  constructor(codec: ObjectCodec) {
    this.#codec = codec;
  }

  /** Whether the chunks so far ended with a whole event. */
  get isBetweenEvents(): boolean {
    return this.#partialFrame === undefined;
  }

  /** Yields the events that end in this chunk, in batches. Throws at an ERROR event. */
  *push(chunk: Uint8Array): Generator<EncodedEvent[]> {
    const bytes = this.#partialFrame ? Buffer.concat([this.#partialFrame, chunk]) : bufferOf(chunk);
    const batch: EncodedEvent[] = [];
    let batchStart = 0;
    let start = 0;
    for (
      let end = this.#codec.frameEnd(bytes, 0);
      end > 0;
      end = this.#codec.frameEnd(bytes, end)
    ) {
      const event = this.#codec.event(bytes.subarray(start, end), this.#kind);
      start = end;
      if (event instanceof RpcError) {
        if (batch.length > 0) yield batch;
        throw event;
      }
      this.#kind ??= { apiVersion: event.object.apiVersion, kind: event.object.kind };
      batch.push(event);
      if (end - batchStart < BATCH_BYTES) continue;
      yield batch.splice(0);
      batchStart = end;
    }
    this.#partialFrame = start < bytes.length ? bytes.subarray(start) : undefined;
    if (batch.length > 0) yield batch;
  }
}
