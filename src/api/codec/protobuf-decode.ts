// Decodes Kubernetes' protobuf format into JSON objects.

import { Buffer } from "../../platform/buffer.ts";
import { setKey } from "../equal.ts";
import { kindRowKey, kindRows } from "../kind-rows.ts";
import { parseApiVersion } from "../object.ts";
import { type FieldSchema, type MessageSchema, messageSchema, type ScalarName } from "../schema.ts";
import { numberIfExact, parseJson } from "./exact.ts";
import { magic } from "./protobuf-encode.ts";
import { parseInternedJson } from "./raw-json.ts";
import { MAX_INTERNED_MESSAGE_BYTES, MessageInterner } from "./shared-messages.ts";
import { formatDuration, formatMicroTime, formatTime } from "./time.ts";
import { Reader, Wire, WireError } from "./wire.ts";

type Json = Record<string, unknown>;

const schemaProps = messageSchema(
  "k8s.io.apiextensions_apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps",
);

/** Whether the bytes start with the format's magic number. */
export const isProtobuf = (bytes: Uint8Array): boolean =>
  bytes.length >= 4 && magic.every((b, i) => bytes[i] === b);

interface ReadPlan {
  name: string;
  schema: FieldSchema;
  read: (r: Reader) => unknown;
}

const scalarReads: Record<ScalarName, (r: Reader) => unknown> = {
  string: (r) => r.string(),
  bytes: (r) => r.base64(),
  bool: (r) => r.varint() !== 0,
  int32: (r) => r.varint() | 0,
  int64: (r) => numberIfExact(r.int64()),
  uint32: (r) => r.varint(),
  uint64: (r) => r.varint(),
  double: (r) => r.double(),
  float: (r) => r.double(),
};

/**
 * Reads a message such as Time. `varints` is indexed by field number, and `text` is the message's
 * string field.
 */
function readScalars(r: Reader): { hasFields: boolean; varints: number[]; text: string } {
  const out = { hasFields: false, varints: [0, 0, 0, 0], text: "" };
  while (!r.done) {
    const tag = r.varint();
    out.hasFields = true;
    if (tag % 8 === Wire.Varint) out.varints[tag >>> 3] = r.varint();
    else if (tag % 8 === Wire.Bytes) out.text = r.string();
    else r.skip(tag % 8);
  }
  return out;
}

const jsonIn = (text: string): unknown => (text === "" ? null : parseInternedJson(text));

const FIELDS_V1 = "k8s.io.apimachinery.pkg.apis.meta.v1.FieldsV1";

/** Keeps malformed JSON as a string. The field manager then ignores it, like any invalid field set. */
function readFieldSet(r: Reader): unknown {
  const { text } = readScalars(r.nested());
  try {
    return jsonIn(text);
  } catch (error) {
    if (error instanceof SyntaxError) return text;
    throw error;
  }
}

/**
 * Calls `each` with the number and wire type of every field of a message. The callback must read or
 * skip the field's value.
 */
function forEachField(r: Reader, each: (number: number, r: Reader, wire: number) => void): void {
  while (!r.done) {
    const tag = r.varint();
    each(tag >>> 3, r, tag % 8);
  }
}

/** Caches the last result, because timestamps repeat within an object. */
let lastSeconds = Number.NaN;
let lastTime = "";

function formatTimeCached(seconds: number): string {
  if (seconds !== lastSeconds) {
    lastTime = formatTime(seconds);
    lastSeconds = seconds;
  }
  return lastTime;
}

const readSchema = (r: Reader) => readFields(r.nested(), schemaProps);

const customReaders: Record<string, (r: Reader) => unknown> = {
  TIME: (r) => {
    const t = readScalars(r.nested());
    return t.hasFields ? formatTimeCached(t.varints[1]!) : null;
  },
  MICRO_TIME: (r) => {
    const t = readScalars(r.nested());
    return t.hasFields ? formatMicroTime({ seconds: t.varints[1]!, nanos: t.varints[2]! }) : null;
  },
  DURATION: (r) => formatDuration(readScalars(r.nested()).varints[1]!),
  QUANTITY: (r) => readScalars(r.nested()).text || "0",
  INT_OR_STRING: (r) => {
    const v = readScalars(r.nested());
    return v.varints[1] === 1 ? v.text : v.varints[2]! | 0;
  },
  RAW_JSON: (r) => jsonIn(readScalars(r.nested()).text),
  RAW_OBJECT: (r) => {
    let raw: Uint8Array | undefined;
    forEachField(r.nested(), (number, x, wire) => {
      if (number === 1) raw = x.bytes();
      else x.skip(wire);
    });
    if (!raw || raw.length === 0) return null;
    return isProtobuf(raw)
      ? decodeEmbeddedObject(raw)
      : parseJson(Buffer.from(raw.buffer, raw.byteOffset, raw.length).toString("utf8"));
  },
  STRING_LIST: (r) => {
    const list: string[] = [];
    forEachField(r.nested(), (_, x) => list.push(x.string()));
    return list;
  },
  SCHEMA_OR_ARRAY: (r) => {
    let one: unknown;
    const list: unknown[] = [];
    forEachField(r.nested(), (number, x) => {
      if (number === 1) one = readSchema(x);
      else list.push(readSchema(x));
    });
    return one ?? list;
  },
  SCHEMA_OR_BOOL: (r) => {
    let value: unknown = false;
    forEachField(r.nested(), (number, x) => {
      if (number === 2) value = readSchema(x);
      else if (typeof value === "boolean") value = x.varint() !== 0;
      else x.varint();
    });
    return value;
  },
  SCHEMA_OR_STRING_ARRAY: (r) => {
    let one: unknown;
    const list: string[] = [];
    forEachField(r.nested(), (number, x) => {
      if (number === 1) one = readSchema(x);
      else list.push(x.string());
    });
    return one ?? list;
  },
};

/**
 * Indexed by protobuf field number. An array works well because Kubernetes' field numbers have few
 * gaps.
 */
type MessagePlan = (ReadPlan | undefined)[];

const readPlans = new WeakMap<MessageSchema, MessagePlan>();

function readPlanOf(schema: MessageSchema): MessagePlan {
  let plan = readPlans.get(schema);
  if (!plan) {
    plan = [];
    readPlans.set(schema, plan);
    for (const f of schema.fields) plan[f.number] = { name: f.json, schema: f, read: readerOf(f) };
  }
  return plan;
}

function readerOf(f: FieldSchema): (r: Reader) => unknown {
  const { message } = f;
  if (message === undefined) return scalarReads[f.type!];
  if (message.name === FIELDS_V1) return readFieldSet;
  const form = message.json;
  if (form !== "OBJECT") return customReaders[form]!;
  let plan: MessagePlan | undefined;
  const internedMessages = new MessageInterner();
  return (r) => {
    plan ??= readPlanOf(message);
    const inner = r.nested();
    const text = inner.internMessages ? inner.peekLatin1(MAX_INTERNED_MESSAGE_BYTES) : undefined;
    if (text === undefined) return readPlanned(inner, plan, {});
    return (
      internedMessages.get(text) ?? internedMessages.intern(text, readPlanned(inner, plan, {}))
    );
  };
}

const readFields = (r: Reader, schema: MessageSchema, into: Json = {}): Json =>
  readPlanned(r, readPlanOf(schema), into);

function readPlanned(r: Reader, plan: MessagePlan, into: Json): Json {
  while (!r.done) {
    const tag = r.varint();
    const wire = tag % 8;
    const f = plan[Math.floor(tag / 8)];
    if (!f) r.skip(wire);
    else if (f.schema.inline) readFields(r.nested(), f.schema.message!, into);
    else if (f.schema.map) readEntry(r.nested(), f, into);
    else if (f.schema.list) {
      into[f.name] ??= [];
      const list = into[f.name] as unknown[];
      if (
        wire === Wire.Bytes &&
        f.schema.message === undefined &&
        f.schema.type !== "string" &&
        f.schema.type !== "bytes"
      ) {
        for (const packed = r.nested(); !packed.done;) list.push(f.read(packed));
      } else list.push(f.read(r));
    } else into[f.name] = f.read(r);
  }
  return into;
}

function readEntry(r: Reader, f: ReadPlan, into: Json): void {
  let key = "";
  let value: unknown;
  while (!r.done) {
    const tag = r.varint();
    if (tag >>> 3 === 1) key = r.string();
    else if (tag >>> 3 === 2) value = f.read(r);
    else r.skip(tag % 8);
  }
  into[f.name] ??= {};
  const zero =
    f.schema.message === undefined
      ? f.schema.type === "string" || f.schema.type === "bytes"
        ? ""
        : 0
      : {};
  setKey(into[f.name] as Json, key, value ?? zero);
}

/** The parts of the envelope. `raw` is a view of the bytes. Throws a WireError. */
export function unwrapMessage(bytes: Uint8Array): {
  apiVersion: string;
  kind: string;
  raw: Uint8Array;
  contentType: string;
} {
  if (!isProtobuf(bytes))
    throw new WireError(
      "provided data does not appear to be a protobuf message, expected prefix [107 56 115 0]",
    );
  const out = { apiVersion: "", kind: "", raw: new Uint8Array() as Uint8Array, contentType: "" };
  forEachField(new Reader(bytes, magic.length), (number, r, wire) => {
    if (number === 1)
      forEachField(r.nested(), (n, t, w) => {
        if (n === 1) out.apiVersion = t.string();
        else if (n === 2) out.kind = t.string();
        else t.skip(w);
      });
    else if (number === 2) out.raw = r.bytes();
    else if (number === 4) out.contentType = r.string();
    else r.skip(wire);
  });
  return out;
}

/** A message as JSON, not canonical yet: pass it through decodeJson. Throws a WireError. */
export const decodeMessage = (schema: MessageSchema, raw: Uint8Array, intern = false): Json =>
  readFields(new Reader(raw, 0, raw.length, intern), schema);

/**
 * Decodes an object to JSON. Pass the result through decodeJson to make it canonical.
 * @param schemaOf a kind's message; undefined for an unknown kind
 * @param intern the object will not be modified, so it may share equal parts with others
 * @throws WireError
 */
export function decodeProtobuf(
  bytes: Uint8Array,
  schemaOf: (type: { apiVersion: string; kind: string }) => MessageSchema | undefined,
  intern = false,
): Json {
  const { apiVersion, kind, raw, contentType } = unwrapMessage(bytes);
  const type = { apiVersion, kind };
  if (contentType === "application/json")
    return parseJson(Buffer.from(raw).toString("utf8")) as Json;
  const schema = schemaOf(type);
  if (!schema)
    throw new WireError(
      `no kind ${JSON.stringify(kind)} is registered for version ${JSON.stringify(apiVersion)}`,
    );
  return { kind, apiVersion, ...decodeMessage(schema, raw, intern) };
}

/** Decodes an object that is embedded in a RawExtension. The object must be of a built-in kind. */
function decodeEmbeddedObject(bytes: Uint8Array): Json {
  return decodeProtobuf(bytes, builtinSchema);
}

/** Returns the protobuf message schema of a built-in kind, or undefined for any other kind. */
export function builtinSchema(type: {
  apiVersion: string;
  kind: string;
}): MessageSchema | undefined {
  const row = kindRows.get(kindRowKey({ ...parseApiVersion(type.apiVersion), kind: type.kind }));
  return row && messageSchema(row.message);
}
