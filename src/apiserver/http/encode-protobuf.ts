// The protobuf encoder. List items are bare messages, and top-level objects have an envelope.
import { builtinSchema, encodeList, encodeMessage, encodeProtobuf, encodeWatchEvent, wrapMessage } from "../../api/codec/protobuf.ts";
import { apiVersion, type KubeObject } from "../../api/object.ts";
import type { MessageSchema } from "../../api/schema.ts";
import type { Encoder } from "./encoder.ts";

function schemaOf(object: { apiVersion?: string; kind?: string }): MessageSchema {
  const { apiVersion: version = "", kind = "" } = object;
  // The schemas of meta.k8s.io kinds are registered under the core group.
  const schema = builtinSchema({ apiVersion: version.replace(/^meta\.k8s\.io\/.*/, "v1"), kind });
  if (!schema) throw new RangeError(`no protobuf message for ${version} ${kind}`);
  return schema;
}

export const protobufEncoder: Encoder = {
  object: (o) => encodeProtobuf(schemaOf(o), o),
  item: (info, o: KubeObject) => encodeMessage(info.schema, o),
  wrapItem: (info, item) => wrapMessage({ apiVersion: apiVersion(info), kind: info.kind }, item),
  list: (info, metadata, items) => encodeList({ apiVersion: apiVersion(info), kind: info.listKind }, metadata, items),
  event: (type, object) => [encodeWatchEvent(type, object)],
};
