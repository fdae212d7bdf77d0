// application/cbor as Kubernetes uses it (KEP-4222): one self-described item per body, with strings
// as text or bytes. Import it lazily: few clients use it.

import { Buffer } from "../../platform/buffer.ts";
import { Decoder, Encoder, Tag } from "../../platform/cbor.ts";
import { errorMessage } from "../../platform/errors.ts";
import { setKey } from "../equal.ts";
import { isDeeperThan } from "../limits.ts";
import { timestamp } from "../rules/time.ts";
import { fitsInt64, integerOf, untypedInteger } from "./exact.ts";
import type { Serializer } from "./serializer.ts";
import { MAX_DEPTH } from "./strict.ts";

/** The input is invalid CBOR, or has a value that JSON cannot represent. */
export class CborError extends Error {
  override name = "CborError";
}

const selfDescribed = Uint8Array.of(0xd9, 0xd9, 0xf7);
const SELF_DESCRIBED_TAG = 55799;
/**
 * The CBOR tags that mark a byte string for conversion to base64url, base64 or base16 text in JSON
 * (RFC 8949, 3.4.5.2).
 */
const encodingsByTag: Record<number, BufferEncoding> = { 21: "base64url", 22: "base64", 23: "hex" };

const decoder = new Decoder({
  mapsAsObjects: false,
  useRecords: false,
  tagUint8Array: false,
} as never);
const encoder = new Encoder({
  mapsAsObjects: true,
  useRecords: false,
  tagUint8Array: false,
  variableMapSize: true,
} as never);

const text = (bytes: Uint8Array, encoding: BufferEncoding = "utf8") =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString(encoding);

/**
 * The remaining output budget, which starts at the input's size. The decoder resolves shared and
 * packed values, with which a few bytes can expand to gigabytes.
 */
interface Budget {
  bytes: number;
}

function toJsonValue(value: unknown, budget: Budget, depth = 1): unknown {
  budget.bytes -= 1 + (typeof value === "string" || value instanceof Uint8Array ? value.length : 0);
  if (budget.bytes < 0) throw new CborError("shared and packed CBOR values are not supported");
  if (typeof value === "bigint" && !fitsInt64(value))
    throw new CborError(`cbor: ${value} overflows Go's int64`);
  if (typeof value === "bigint") return untypedInteger(value);
  if (typeof value === "number" && !Number.isFinite(value))
    throw new CborError(`cbor: floating-point ${value} is not supported`);
  if (typeof value !== "object" || value === null) return value === undefined ? null : value;
  if (depth > MAX_DEPTH) throw new CborError(`exceeded max depth of ${MAX_DEPTH}`);
  if (Array.isArray(value)) return value.map((item) => toJsonValue(item, budget, depth + 1));
  if (value instanceof Uint8Array) return text(value);
  if (value instanceof Date) return timestamp(value.getTime());
  if (value instanceof Tag) {
    if (value.tag === SELF_DESCRIBED_TAG) return toJsonValue(value.value, budget, depth);
    const encoding = encodingsByTag[value.tag];
    if (encoding === undefined || !(value.value instanceof Uint8Array))
      throw new CborError(`unexpected CBOR tag ${value.tag}`);
    budget.bytes -= value.value.length;
    return text(value.value, encoding);
  }
  if (!(value instanceof Map)) throw new CborError("unexpected CBOR value");
  const out: Record<string, unknown> = {};
  for (const [key, v] of value) {
    if (typeof key !== "string" && !(key instanceof Uint8Array))
      throw new CborError("the keys of a CBOR map must be strings");
    setKey(out, toJsonValue(key, budget) as string, toJsonValue(v, budget, depth + 1));
  }
  return out;
}

/** The JSON value of a body. Throws a CborError. */
export function decodeCbor(bytes: Uint8Array): unknown {
  return withCborErrors(() => toJsonValue(decoder.decode(bytes), { bytes: bytes.length }));
}

/** Reports any failure, such as an invalid date, as a CborError. */
function withCborErrors<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof CborError) throw error;
    throw new CborError(errorMessage(error), { cause: error });
  }
}

/**
 * The JSON values of a sequence (application/cbor-seq), as a watch sends them. Throws a CborError.
 */
export function decodeCborSequence(bytes: Uint8Array): unknown[] {
  return withCborErrors(() =>
    ((decoder.decodeMultiple(bytes) ?? []) as unknown[]).map((item) =>
      toJsonValue(item, { bytes: bytes.length }),
    ),
  );
}

/**
 * A copy without undefined members, and with a BigInt for each integer beyond 32 bits, which cbor-x
 * would write as a float.
 */
function withCborIntegers(value: unknown): unknown {
  if (typeof value === "number") {
    const isWide =
      Number.isInteger(value) &&
      (value < -(2 ** 31) || value >= 2 ** 32) &&
      Math.abs(value) < 2 ** 63;
    return isWide ? integerOf(value) : value;
  }
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(withCborIntegers);
  const copy: Record<string, unknown> = {};
  for (const [key, member] of Object.entries(value))
    if (member !== undefined) setKey(copy, key, withCborIntegers(member));
  return copy;
}

/** cbor-x recurses, and in the native build it runs out of stack before MAX_DEPTH. */
const MAX_ENCODER_DEPTH = 1000;
const ARRAY_TYPE = 0x80;
const MAP_TYPE = 0xa0;

/** Encodes without recursion. cbor-x writes the scalars. */
function encodeDeep(value: unknown): Uint8Array {
  const parts: Uint8Array[] = [];
  const pending = [value];
  while (pending.length > 0) {
    const next = pending.pop();
    if (typeof next !== "object" || next === null) {
      parts.push(encoder.encode(withCborIntegers(next)));
      continue;
    }
    const isArray = Array.isArray(next);
    const members = isArray
      ? next
      : Object.entries(next).filter(([, member]) => member !== undefined);
    // A head is the length as an integer, with another major type (RFC 8949, 3.1).
    const head = encoder.encode(members.length);
    head[0]! |= isArray ? ARRAY_TYPE : MAP_TYPE;
    parts.push(head);
    for (const item of (isArray ? members : members.flat()).toReversed()) pending.push(item);
  }
  return Buffer.concat(parts);
}

/** Encodes a JSON value as one CBOR item, prefixed with the self-described CBOR tag. */
export function encodeCbor(value: unknown): Uint8Array<ArrayBuffer> {
  const body = isDeeperThan(value, MAX_ENCODER_DEPTH)
    ? encodeDeep(value)
    : encoder.encode(withCborIntegers(value));
  const out = new Uint8Array(selfDescribed.length + body.length);
  out.set(selfDescribed);
  out.set(body, selfDescribed.length);
  return out;
}

export const cborSerializer: Serializer<Uint8Array> = {
  decodeObject: (bytes) => ({ value: decodeCbor(bytes) }),
  encodeObject: encodeCbor,
};
