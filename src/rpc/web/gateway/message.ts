// Converts JSON to messages with the rules and error messages of golang/protobuf's jsonpb, which
// etcd's gateway uses. It accepts .proto and camelCase field names, 64-bit integers as numbers or
// strings, base64 bytes, enums by name or number, and null for unset fields. Unknown fields are
// ignored. Maps and well-known types are not supported.
import type { DescEnum, DescField, DescMessage, Message } from "@bufbuild/protobuf";
import { type Json, JsonNumber, readJson } from "../../../api/codec/json-syntax.ts";
import { Buffer } from "../../../platform/buffer.ts";
import { create, protobufEs } from "../../model/protobuf.ts";

/** The scalar values of google.protobuf.FieldDescriptorProto.Type. */
enum Scalar {
  DOUBLE = 1,
  FLOAT = 2,
  INT64 = 3,
  UINT64 = 4,
  INT32 = 5,
  FIXED64 = 6,
  FIXED32 = 7,
  BOOL = 8,
  STRING = 9,
  BYTES = 12,
  UINT32 = 13,
  SFIXED32 = 15,
  SFIXED64 = 16,
  SINT32 = 17,
  SINT64 = 18,
}

interface Integer {
  /** The Go type name. */
  readonly type: string;
  readonly min: bigint;
  readonly max: bigint;
  readonly isBigInt: boolean;
}

const int64: Integer = { type: "int64", min: -(2n ** 63n), max: 2n ** 63n - 1n, isBigInt: true };
const uint64: Integer = { type: "uint64", min: 0n, max: 2n ** 64n - 1n, isBigInt: true };
const int32: Integer = { type: "int32", min: -(2n ** 31n), max: 2n ** 31n - 1n, isBigInt: false };
const uint32: Integer = { type: "uint32", min: 0n, max: 2n ** 32n - 1n, isBigInt: false };
const uint8: Integer = { type: "uint8", min: 0n, max: 255n, isBigInt: false };

const integers: Partial<Record<number, Integer>> = {
  [Scalar.INT64]: int64,
  [Scalar.SINT64]: int64,
  [Scalar.SFIXED64]: int64,
  [Scalar.UINT64]: uint64,
  [Scalar.FIXED64]: uint64,
  [Scalar.INT32]: int32,
  [Scalar.SINT32]: int32,
  [Scalar.SFIXED32]: int32,
  [Scalar.UINT32]: uint32,
  [Scalar.FIXED32]: uint32,
};

function kindOf(json: Json): string {
  if (json instanceof JsonNumber) return "number";
  if (json instanceof Map) return "object";
  if (Array.isArray(json)) return "array";
  return typeof json === "boolean" ? "bool" : "string";
}

const mismatch = (kind: string, type: string) =>
  new JsonError(`json: cannot unmarshal ${kind} into Go value of type ${type}`);

/** The JSON does not match the message's schema. */
export class JsonError extends Error {}

/** Converts a JSON value to a message. Throws JsonError. */
export function messageFromJson(desc: DescMessage, json: Json): Message {
  const message = create(desc) as Message & Record<string, unknown>;
  if (json === null) return message;
  if (!(json instanceof Map)) throw mismatch(kindOf(json), "map[string]json.RawMessage");
  // Like jsonpb, read oneof fields last.
  for (const oneof of [false, true]) {
    for (const field of desc.fields) {
      if ((field.oneof !== undefined) !== oneof) continue;
      const value: Json | undefined = json.get(field.jsonName) ?? json.get(field.name);
      if (value === undefined || (value === null && !oneof)) continue;
      const read = fieldValue(field, value);
      if (field.oneof) message[field.oneof.localName] = { case: field.localName, value: read };
      else if (read !== undefined) message[field.localName] = read;
    }
  }
  return message;
}

function fieldValue(field: DescField, json: Json): unknown {
  switch (field.fieldKind) {
    case "message":
      return messageFromJson(field.message, json);
    case "enum":
      return enumOf(field.enum, json);
    case "scalar":
      return scalarOf(field.scalar, json);
    case "list":
      return listOf(field, json);
    case "map":
      throw new JsonError(`${field.toString()} is a map`);
  }
}

function listOf(field: DescField & { fieldKind: "list" }, json: Json): unknown[] {
  if (!Array.isArray(json)) throw mismatch(kindOf(json), "[]json.RawMessage");
  return json.map((item) => {
    if (field.listKind === "message") return messageFromJson(field.message, item);
    return field.listKind === "enum" ? enumOf(field.enum, item) : scalarOf(field.scalar, item);
  });
}

/** "pkg.Outer_Inner", as in Go. */
function goName(desc: DescEnum): string {
  const { package: packageName } = desc.file.proto;
  return packageName
    ? `${packageName}.${desc.typeName.slice(packageName.length + 1).replaceAll(".", "_")}`
    : desc.typeName.replaceAll(".", "_");
}

function enumOf(desc: DescEnum, json: Json): number {
  if (typeof json !== "string")
    return json === null ? 0 : Number(integerOf({ ...int32, type: goName(desc) }, json));
  const value = desc.values.find(({ name }) => name === json);
  if (!value) throw new JsonError(`unknown value ${JSON.stringify(json)} for enum ${goName(desc)}`);
  return value.number;
}

function scalarOf(type: number, json: Json): unknown {
  const integer = integers[type];
  if (integer) {
    const read = integerOf(integer, typeof json === "string" ? readJson(json) : json);
    return integer.isBigInt ? read : Number(read);
  }
  switch (type) {
    case Scalar.BYTES:
      return bytesOf(json);
    case Scalar.STRING:
      if (json === null) return "";
      if (typeof json !== "string") throw mismatch(kindOf(json), "string");
      return json;
    case Scalar.BOOL:
      if (json === null) return false;
      if (typeof json !== "boolean") throw mismatch(kindOf(json), "bool");
      return json;
    default: {
      const number = typeof json === "string" ? readJson(json) : json;
      if (number === null) return 0;
      if (!(number instanceof JsonNumber))
        throw mismatch(kindOf(number), type === Scalar.FLOAT ? "float32" : "float64");
      return Number(number.text);
    }
  }
}

function integerOf({ type, min, max }: Integer, json: Json): bigint {
  if (json === null) return 0n;
  if (!(json instanceof JsonNumber)) throw mismatch(kindOf(json), type);
  const value = /^-?[0-9]{1,20}$/.test(json.text) ? BigInt(json.text) : undefined;
  if (value === undefined || value < min || value > max)
    throw mismatch(`number ${json.text}`, type);
  return value;
}

function bytesOf(json: Json): Uint8Array {
  if (json === null) return new Uint8Array(0);
  if (Array.isArray(json)) return Uint8Array.from(json, (item) => Number(integerOf(uint8, item)));
  if (typeof json !== "string") throw mismatch(kindOf(json), "[]uint8");
  const text = json.replace(/[\r\n]/g, "");
  const offset = corruptAt(text);
  if (offset !== undefined) throw new JsonError(`illegal base64 data at input byte ${offset}`);
  return new Uint8Array(Buffer.from(text, "base64"));
}

/** The offset that Go reports for invalid padded base64, or undefined if the text is valid. */
function corruptAt(text: string): number | undefined {
  const plain = /^[A-Za-z0-9+/]*/.exec(text)![0].length;
  const remainder = plain % 4;
  if (plain === text.length) return remainder === 0 ? undefined : plain - remainder;
  // An invalid character or misplaced padding.
  if (text[plain] !== "=" || remainder < 2) return plain;
  const padding = 4 - remainder;
  if (padding === 2 && text[plain + 1] !== "=")
    return plain + 1 === text.length ? text.length : plain;
  return text.length > plain + padding ? plain + padding : undefined;
}

/** Encodes a message as JSON with the .proto field names, omitting default values. */
export const messageToJson = (desc: DescMessage, message: Message): string =>
  protobufEs().toJsonString(desc, message, { useProtoFieldName: true });
