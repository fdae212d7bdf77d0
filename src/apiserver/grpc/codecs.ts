// Converts JSON and protobuf REST responses to gRPC messages.
import { unwrapMessage } from "../../api/codec/protobuf-decode.ts";
import { Reader } from "../../api/codec/wire.ts";
import type { Status } from "../../api/status.ts";
import { Buffer } from "../../platform/buffer.ts";
import { Encoding, WatchEvent_Type as Type } from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { invalidArgument, rpcErrorFromBody, rpcErrorFromStatus } from "./errors.ts";
import { elementsOf, membersOf } from "./json-parts.ts";

export interface KindName {
  apiVersion: string;
  kind: string;
}

type Content = { case: "json"; value: string } | { case: "protobuf"; value: Uint8Array };
export type EncodedObject = KindName & { content: Content };

interface ListPage {
  items: EncodedObject[];
  resourceVersion: string;
  continue: string;
}

interface Event {
  type: Type;
  object: EncodedObject;
}

/** An object encoding: JSON or protobuf. */
export interface ObjectCodec {
  /** The Accept header. */
  readonly accept: string;
  object(typeMeta: KindName, body: Uint8Array): EncodedObject;
  list(typeMeta: KindName, body: Uint8Array): ListPage;
  /** The events of a watch. Throws on an ERROR event. */
  events(typeMeta: KindName, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Event>;
}

const types: Readonly<Record<string, Type>> = {
  ADDED: Type.ADDED,
  MODIFIED: Type.MODIFIED,
  DELETED: Type.DELETED,
  BOOKMARK: Type.BOOKMARK,
};

const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

const asJson = (typeMeta: KindName, text: Buffer): EncodedObject => ({
  ...typeMeta,
  content: { case: "json", value: text.toString().trimEnd() },
});

const json: ObjectCodec = {
  accept: "application/json",
  object: (typeMeta, body) => asJson(typeMeta, bufferOf(body)),
  list(typeMeta, body) {
    const parts = membersOf(bufferOf(body));
    const metadata = JSON.parse(String(parts.get("metadata") ?? "{}")) as {
      resourceVersion?: string;
      continue?: string;
    };
    const items = parts.get("items");
    return {
      items:
        items && String(items) !== "null"
          ? elementsOf(items).map((item) => asJson(typeMeta, item))
          : [],
      resourceVersion: metadata.resourceVersion ?? "",
      continue: metadata.continue ?? "",
    };
  },
  async *events(typeMeta, chunks) {
    let rest: Buffer = Buffer.alloc(0);
    for await (const chunk of chunks) {
      rest = rest.length > 0 ? Buffer.concat([rest, chunk]) : bufferOf(chunk);
      for (let end = rest.indexOf(10); end >= 0; end = rest.indexOf(10)) {
        const parts = membersOf(rest.subarray(0, end));
        rest = rest.subarray(end + 1);
        const type = types[JSON.parse(String(parts.get("type"))) as string];
        const object = parts.get("object")!;
        if (type === undefined) throw rpcErrorFromStatus(JSON.parse(String(object)) as Status);
        yield { type, object: asJson(typeMeta, object) };
      }
    }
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

const asProtobuf = (typeMeta: KindName, value: Uint8Array): EncodedObject => ({
  ...typeMeta,
  content: { case: "protobuf", value },
});
const textOf = (bytes: Uint8Array | undefined): string => (bytes ? bufferOf(bytes).toString() : "");

const protobuf: ObjectCodec = {
  accept: "application/vnd.kubernetes.protobuf",
  object: (typeMeta, body) => asProtobuf(typeMeta, unwrapMessage(body).raw),
  list(typeMeta, body) {
    // In every list type of k8s.io/api, protobuf field 1 is the metadata and field 2 holds the
    // items.
    const list = fieldsOf(unwrapMessage(body).raw);
    const metadata = fieldsOf(list.get(1)?.[0] ?? new Uint8Array());
    return {
      items: (list.get(2) ?? []).map((item) => asProtobuf(typeMeta, item)),
      resourceVersion: textOf(metadata.get(2)?.[0]),
      continue: textOf(metadata.get(3)?.[0]),
    };
  },
  async *events(typeMeta, chunks) {
    let rest: Buffer = Buffer.alloc(0);
    for await (const chunk of chunks) {
      rest = rest.length > 0 ? Buffer.concat([rest, chunk]) : bufferOf(chunk);
      while (rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE()) {
        const end = 4 + rest.readUInt32BE();
        const event = fieldsOf(rest.subarray(4, end));
        rest = rest.subarray(end);
        const type = types[textOf(event.get(1)?.[0])];
        const raw = fieldsOf(event.get(2)![0]!).get(1)![0]!;
        if (type === undefined) throw rpcErrorFromBody(500, raw);
        yield { type, object: asProtobuf(typeMeta, unwrapMessage(raw).raw) };
      }
    }
  },
};

const codecs: Readonly<Record<number, ObjectCodec>> = {
  [Encoding.UNSPECIFIED]: json,
  [Encoding.JSON]: json,
  [Encoding.PROTOBUF]: protobuf,
};

export function codecFor(encoding: Encoding): ObjectCodec {
  const codec = codecs[encoding];
  if (!codec) throw invalidArgument(`unknown encoding ${encoding}`);
  return codec;
}
