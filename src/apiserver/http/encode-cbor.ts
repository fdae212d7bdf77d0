// The CBOR encoder. Watch events embed objects that are already encoded.
import { cborSerializer, encodeCbor } from "../../api/codec/cbor.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { type Encoder, listOf } from "./encoder.ts";

/** Every item starts with the self-described CBOR tag (RFC 8949, 3.4.6). */
const TAG_LENGTH = 3;

/**
 * Caches the bytes that precede the object in a watch event, per event type. They are cut from an
 * event with a null object.
 */
const heads = new Map<string, Uint8Array>();

function head(type: string): Uint8Array {
  return heads.getOrInsertComputed(type, () =>
    copyBytes(cborSerializer.encodeObject({ type, object: null }), 0, -1),
  );
}

const ARRAY_TYPE = 0x80;
const MAP_TYPE = 0xa0;

const untagged = (value: unknown): Uint8Array => encodeCbor(value).subarray(TAG_LENGTH);

/** A container starts like its length as an integer, with another major type (RFC 8949, 3.1). */
function containerHead(type: number, length: number): Uint8Array {
  const bytes = encodeCbor(length);
  bytes[TAG_LENGTH]! |= type;
  return bytes;
}

export const cborEncoder: Encoder = {
  object: (o) => cborSerializer.encodeObject(o),
  item: (_info, o) => cborSerializer.encodeObject(o),
  wrapItem: (_info, item) => item,
  listItem: untagged,
  list(info, metadata, items) {
    const members = Object.entries(listOf(info, metadata, []));
    const array = [containerHead(ARRAY_TYPE, items.length).subarray(TAG_LENGTH), ...items];
    return [
      containerHead(MAP_TYPE, members.length),
      ...members.flatMap(([key, value]) => [
        untagged(key),
        ...(key === "items" ? array : [untagged(value)]),
      ]),
    ];
  },
  event: (type, object) => [head(type), object.subarray(TAG_LENGTH)],
};
