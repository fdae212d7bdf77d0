// google.rpc.Status, as grpc-status-details-bin carries it: code, message, and
// details of any type.
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import type { ErrorDetail } from "../model/types.ts";

const TYPE_URL_PREFIX = "type.googleapis.com/";

export function encodeStatus(
  code: number,
  message: string,
  details: readonly ErrorDetail[],
): Uint8Array {
  const writer = new BinaryWriter()
    .tag(1, WireType.Varint)
    .int32(code)
    .tag(2, WireType.LengthDelimited)
    .string(message);
  for (const { type, value } of details) {
    writer.tag(3, WireType.LengthDelimited).fork();
    writer.tag(1, WireType.LengthDelimited).string(TYPE_URL_PREFIX + type);
    writer.tag(2, WireType.LengthDelimited).bytes(value).join();
  }
  return writer.finish();
}

/** Returns the details of a status, or none if it is malformed. */
export function decodeDetails(bytes: Uint8Array): ErrorDetail[] {
  try {
    return fieldsOf(bytes, 3).map((any) => {
      const [url = new Uint8Array(0)] = fieldsOf(any, 1);
      const [value = new Uint8Array(0)] = fieldsOf(any, 2);
      return { type: new TextDecoder().decode(url).replace(/^.*\//, ""), value };
    });
  } catch {
    // Malformed details are not fatal: the code and message have their own trailers.
    return [];
  }
}

/** Every value of a length-delimited field. */
function fieldsOf(bytes: Uint8Array, field: number): Uint8Array[] {
  const reader = new BinaryReader(bytes);
  const found: Uint8Array[] = [];
  while (reader.pos < reader.len) {
    const [number, wire] = reader.tag();
    if (number === field && wire === WireType.LengthDelimited) found.push(reader.bytes());
    else reader.skip(wire);
  }
  return found;
}
