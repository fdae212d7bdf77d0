// Encodes the responses that carry objects. The generated code would decode each object's JSON to a
// string, only to encode it again. The numbers are those of cluster.proto, and a ReverseWriter
// takes the last field first.
import { ReverseWriter, Wire } from "../../api/codec/wire.ts";
import { LongMessage } from "../../rpc/model/long-message.ts";
import { PreparedMessage } from "../../rpc/model/raw.ts";
import { lengthOf, type SplitList } from "../http/reply.ts";
import type { EncodedEvent, EncodedObject, ListPage, ObjectCodec } from "./codecs.ts";

function message(write: (writer: ReverseWriter) => void): PreparedMessage {
  const writer = new ReverseWriter();
  write(writer);
  return new PreparedMessage(writer.finish());
}

function writeNumber(writer: ReverseWriter, field: number, value: number): void {
  writer.varint(value);
  writer.tag(field, Wire.Varint);
}

function writeObject(writer: ReverseWriter, object: EncodedObject): void {
  writer.bytes(object.bytes);
  writeObjectHead(writer, object);
}

/** Writes all that comes before the length of an object's content. */
function writeObjectHead(writer: ReverseWriter, object: Omit<EncodedObject, "bytes">): void {
  writer.tag(object.encoding === "json" ? 3 : 4, Wire.Bytes);
  writer.stringField(2, object.kind);
  writer.stringField(1, object.apiVersion);
}

function writeEvent(writer: ReverseWriter, { type, object }: EncodedEvent): void {
  writer.nested(2, () => writeObject(writer, object));
  writeNumber(writer, 1, type);
}

export const kubeObject = (object: EncodedObject): PreparedMessage =>
  message((writer) => writeObject(writer, object));

export const watchEvent = (event: EncodedEvent): PreparedMessage =>
  message((writer) => writeEvent(writer, event));

const pageResponse = (page: ListPage): PreparedMessage =>
  message((writer) => {
    writer.stringField(5, page.kind);
    if (page.remainingItemCount !== undefined) writeNumber(writer, 4, page.remainingItemCount);
    writer.stringField(3, page.continue);
    writer.stringField(2, page.resourceVersion);
    for (const item of page.items.toReversed()) writer.nested(1, () => writeObject(writer, item));
  });

/** A longer list takes too long to copy and compress on the main thread. */
const MAX_JOINED_LIST_BYTES = 4 * 1024 * 1024;

export function listResponse(
  codec: ObjectCodec,
  list: Uint8Array | SplitList,
): PreparedMessage | LongMessage {
  if (list instanceof Uint8Array) return pageResponse(codec.list(list));
  const headOf = (length: number): Uint8Array =>
    message((writer) => {
      writer.varint(length);
      writeObjectHead(writer, { ...list.itemKind, encoding: codec.encoding });
      writer.varint(writer.length + length);
      writer.tag(1, Wire.Bytes);
    }).bytes;
  const headsByLength = new Map<number, Uint8Array>();
  const parts: Uint8Array[] = [];
  for (const item of list.items) {
    const length = lengthOf(item);
    let head = headsByLength.get(length);
    if (!head) {
      head = headOf(length);
      headsByLength.set(length, head);
    }
    parts.push(head);
    for (const part of item) parts.push(part);
  }
  parts.push(pageResponse(codec.list(list.withoutItems)).bytes);
  const whole = new LongMessage(parts);
  return whole.length > MAX_JOINED_LIST_BYTES ? whole : new PreparedMessage(whole.joined());
}

export const deleteResponse = (isPending: boolean, object: EncodedObject): PreparedMessage =>
  message((writer) => {
    writer.nested(2, () => writeObject(writer, object));
    if (isPending) writeNumber(writer, 1, 1);
  });

export const watchManyEvents = (
  watchId: number,
  events: readonly EncodedEvent[],
): PreparedMessage =>
  message((writer) => {
    for (const event of events.toReversed()) writer.nested(4, () => writeEvent(writer, event));
    writeNumber(writer, 2, watchId);
  });
