// The application/vnd.kubernetes.protobuf format: "k8s", a zero byte, and a
// runtime.Unknown whose raw holds the object.
import type { KubeObject } from "../object.ts";
import { builtinSchema, decodeProtobuf } from "./protobuf-decode.ts";
import { encodeProtobuf } from "./protobuf-encode.ts";
import type { Serializer } from "./serializer.ts";

export {
  builtinSchema,
  decodeMessage,
  decodeProtobuf,
  isProtobuf,
  unwrapMessage,
} from "./protobuf-decode.ts";
export { encodeList, encodeMessage, encodeProtobuf, encodeWatchEvent, wrapMessage } from "./protobuf-encode.ts";
export { WireError } from "./wire.ts";

/** Only built-in kinds have a protobuf message. */
export const protobufSerializer: Serializer<Uint8Array> = {
  decodeObject: (bytes) => ({ value: decodeProtobuf(bytes, builtinSchema), isProtobuf: true }),
  encodeObject(object) {
    const { apiVersion = "", kind = "" } = object as KubeObject;
    // The schemas of meta.k8s.io kinds are registered under the core group.
    const schema = builtinSchema({ apiVersion: apiVersion.replace(/^meta\.k8s\.io\/.*/, "v1"), kind });
    if (!schema) throw new RangeError(`no protobuf message for ${apiVersion} ${kind}`);
    return encodeProtobuf(schema, object as KubeObject);
  },
};
