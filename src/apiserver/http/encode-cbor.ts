// The CBOR encoder. Watch events embed objects that are already encoded.
import { cborSerializer } from "../../api/codec/cbor.ts";
import type { Encoder } from "./encoder.ts";

/** Every item starts with the self-described CBOR tag (RFC 8949, 3.4.6). */
const TAG_LENGTH = 3;

/**
 * Caches the bytes that precede the object in a watch event, per event type. They are cut from an
 * event with a null object.
 */
const heads = new Map<string, Uint8Array>();

function head(type: string): Uint8Array {
  let bytes = heads.get(type);
  if (!bytes) {
    bytes = cborSerializer.encodeObject({ type, object: null }).slice(0, -1);
    heads.set(type, bytes);
  }
  return bytes;
}

export const cborEncoder: Encoder = {
  object: (o) => cborSerializer.encodeObject(o),
  item: (_info, o) => cborSerializer.encodeObject(o),
  wrapItem: (_info, item) => item,
  event: (type, object) => [head(type), object.subarray(TAG_LENGTH)],
};
