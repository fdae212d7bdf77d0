// Encodes objects in Kubernetes' protobuf format. As in upstream's generated code, non-pointer
// fields are always written and maps are sorted.

import { putUint32 } from "../../platform/big-endian.ts";
import { isComposite } from "../equal.ts";
import { type FieldSchema, type MessageSchema, messageSchema, type ScalarName } from "../schema.ts";
import { integerOf, roundInt64 } from "./exact.ts";
import { EncodedParts } from "./protobuf-parts.ts";
import { cachedGoJson } from "./raw-json.ts";
import { parseDuration, parseInstant } from "./time.ts";
import { ReverseWriter, Wire } from "./wire.ts";

type Json = Record<string, unknown>;

/** The prefix of every encoded object. */
export const magic: Uint8Array = new Uint8Array([0x6b, 0x38, 0x73, 0x00]);

/** Writes one value, including the length prefix if the value is length-delimited. */
type Write = (w: ReverseWriter, value: never) => void;

interface FieldPlan {
  name: string;
  number: number;
  shape: "one" | "list" | "map" | "inline";
  isText: boolean;
  wire: Wire;
  write: Write;
  /** The value to write if the field is absent. */
  zero: unknown;
  /** Whether the bytes of any value were kept. Most fields never have a large one. */
  hasKeptParts: boolean;
}

interface Plan {
  /** In descending field number, the order of writing. */
  readonly fields: readonly FieldPlan[];
  /** The index in `fields`, by name. */
  readonly indexByName: ReadonlyMap<string, number>;
  /** Each field's `zero`. */
  readonly zeros: readonly unknown[];
}

const scalarWrites: Record<ScalarName, { wire: Wire; write: Write; zero: unknown }> = {
  string: { wire: Wire.Bytes, write: (w, v: string) => w.string(v), zero: "" },
  bytes: { wire: Wire.Bytes, write: (w, v: string) => w.base64(v), zero: undefined },
  bool: { wire: Wire.Varint, write: (w, v: boolean) => w.varint(v ? 1 : 0), zero: false },
  int32: { wire: Wire.Varint, write: (w, v: number) => w.int(v), zero: 0 },
  int64: {
    wire: Wire.Varint,
    write: (w, v: number) =>
      Number.isSafeInteger(v) ? w.int(v) : w.int64(integerOf(roundInt64(v))),
    zero: 0,
  },
  uint32: { wire: Wire.Varint, write: (w, v: number) => w.varint(v), zero: 0 },
  uint64: { wire: Wire.Varint, write: (w, v: number) => w.varint(v), zero: 0 },
  double: { wire: Wire.Fixed64, write: (w, v: number) => w.double(v), zero: 0 },
  float: { wire: Wire.Fixed64, write: (w, v: number) => w.double(v), zero: 0 },
};

function delimited(w: ReverseWriter, write: () => void): void {
  const before = w.length;
  write();
  w.varint(w.length - before);
}

const int = (w: ReverseWriter, number: number, value: number) => {
  w.int(value);
  w.tag(number, Wire.Varint);
};

const json: Write = (w, v: unknown) =>
  delimited(w, () => {
    if (v !== null && v !== undefined) w.stringField(1, cachedGoJson(v));
  });

const schemaProps = messageSchema(
  "k8s.io.apiextensions_apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps",
);
const listMeta = messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ListMeta");
const schemaField = (w: ReverseWriter, number: number, v: unknown) =>
  w.nested(number, () => writeFields(w, v as Json, planOf(schemaProps)));

/** Caches the last result, because timestamps repeat within an object. */
let lastTime = "";
let lastSeconds = 0;

function secondsOf(text: string): number {
  if (text !== lastTime) {
    lastSeconds = parseInstant(text).seconds;
    lastTime = text;
  }
  return lastSeconds;
}

/** Messages whose JSON form is not an object. */
const customWriters: Record<string, Write> = {
  TIME: (w, v: string | null) => {
    const before = w.length;
    if (v) {
      int(w, 2, 0);
      int(w, 1, secondsOf(v));
    }
    w.varint(w.length - before);
  },
  MICRO_TIME: (w, v: string | null) =>
    delimited(w, () => {
      if (!v) return;
      const { seconds, nanos } = parseInstant(v);
      int(w, 2, Math.trunc(nanos / 1000) * 1000);
      int(w, 1, seconds);
    }),
  DURATION: (w, v: string) => delimited(w, () => int(w, 1, parseDuration(v))),
  QUANTITY: (w, v: string | number) => {
    const before = w.length;
    w.stringField(1, String(v));
    w.varint(w.length - before);
  },
  INT_OR_STRING: (w, v: string | number) =>
    delimited(w, () => {
      w.stringField(3, typeof v === "string" ? v : "");
      int(w, 2, typeof v === "string" ? 0 : v);
      int(w, 1, typeof v === "string" ? 1 : 0);
    }),
  RAW_JSON: json,
  RAW_OBJECT: json,
  STRING_LIST: (w, v: string[] | null) =>
    delimited(w, () => {
      for (let i = (v?.length ?? 0) - 1; i >= 0; i--) w.stringField(1, v![i]!);
    }),
  SCHEMA_OR_ARRAY: (w, v: Json | Json[]) =>
    delimited(w, () => {
      if (Array.isArray(v)) for (let i = v.length - 1; i >= 0; i--) schemaField(w, 2, v[i]);
      else schemaField(w, 1, v);
    }),
  SCHEMA_OR_BOOL: (w, v: Json | boolean) =>
    delimited(w, () => {
      if (typeof v !== "boolean") schemaField(w, 2, v);
      w.varint(v === false ? 0 : 1);
      w.tag(1, Wire.Varint);
    }),
  SCHEMA_OR_STRING_ARRAY: (w, v: Json | string[]) =>
    delimited(w, () => {
      if (Array.isArray(v)) for (let i = v.length - 1; i >= 0; i--) w.stringField(2, v[i]!);
      else schemaField(w, 1, v);
    }),
};

const customZeroValues: Record<string, unknown> = {
  TIME: null,
  MICRO_TIME: null,
  DURATION: "0s",
  QUANTITY: "0",
  INT_OR_STRING: 0,
  RAW_OBJECT: null,
  RAW_JSON: null,
};

function planField(f: FieldSchema): FieldPlan {
  const shape = f.inline ? "inline" : f.list ? "list" : f.map ? "map" : "one";
  const base = {
    name: f.json,
    number: f.number,
    shape,
    isText: shape === "one" && f.type === "string",
    hasKeptParts: false,
  } as const;
  if (f.message === undefined) {
    const { wire, write, zero } = scalarWrites[f.type!];
    return { ...base, wire, write, zero: f.pointer ? undefined : zero };
  }
  const { message } = f;
  const { json: form } = message;
  if (form !== "OBJECT")
    return {
      ...base,
      wire: Wire.Bytes,
      write: customWriters[form]!,
      zero: f.pointer ? undefined : customZeroValues[form],
    };
  let plan: Plan | undefined;
  const write: Write = (w, v: Json) => {
    const before = w.length;
    plan ??= planOf(message);
    writeFields(w, v, plan);
    w.varint(w.length - before);
  };
  return { ...base, wire: Wire.Bytes, write, zero: f.pointer ? undefined : {} };
}

const plans = new WeakMap<MessageSchema, Plan>();

function planOf(schema: MessageSchema): Plan {
  let plan = plans.get(schema);
  if (!plan) {
    const fields = schema.fields.map(planField).sort((a, b) => b.number - a.number);
    plan = {
      fields,
      indexByName: new Map(fields.map((f, i) => [f.name, i])),
      zeros: fields.map((f) =>
        f.shape === "inline" ? true : f.shape === "one" ? f.zero : undefined,
      ),
    };
    plans.set(schema, plan);
  }
  return plan;
}

function writeFields(w: ReverseWriter, object: Json, { fields, indexByName, zeros }: Plan): void {
  // Objects are sparse, and looking up a missing property is slow.
  const values = zeros.slice();
  for (const name in object) {
    const at = indexByName.get(name);
    if (at !== undefined) values[at] = object[name] ?? zeros[at];
  }
  for (let i = 0; i < values.length; i++) {
    const value = values[i];
    if (value === undefined) continue;
    const f = fields[i]!;
    // Most fields are strings, for which an indirect call costs as much as the write.
    if (f.isText) w.stringField(f.number, value as string);
    else if (isComposite(value)) writePart(w, value, f, object);
    else writeField(w, f.shape === "inline" ? object : value, f);
  }
}

function writeField(w: ReverseWriter, value: unknown, f: FieldPlan): void {
  if (f.shape === "list") writeList(w, value as unknown[], f);
  else if (f.shape === "map") writeMap(w, value as Json, f);
  else {
    f.write(w, value as never);
    w.tag(f.number, f.wire);
  }
}

/** Smaller parts are cheaper to encode than to keep. */
const MIN_PART_BYTES = 1024;
const parts = new EncodedParts(8 * 2 ** 20);
/** A running total of the written bytes that `parts` holds. */
let bytesInParts = 0;

/** Like `writeField`, but keeps and reuses the bytes of large immutable values. */
function writePart(w: ReverseWriter, value: object, f: FieldPlan, holder: Json): void {
  const known = f.hasKeptParts ? parts.find(value, f) : undefined;
  if (known) {
    w.raw(known);
    bytesInParts += known.length;
    return;
  }
  const before = w.length;
  const inPartsBefore = bytesInParts;
  writeField(w, value, f);
  const size = w.length - before;
  // A pod's spec is unique, but consists mostly of shared parts, which its copy would push out.
  if (size < MIN_PART_BYTES || bytesInParts - inPartsBefore > size / 2) return;
  // Arrays are not frozen themselves.
  if (!Object.isFrozen(Array.isArray(value) ? holder : value)) return;
  parts.keep(value, f, w.copyOfLast(size));
  f.hasKeptParts = true;
  bytesInParts = inPartsBefore + size;
}

function writeList(w: ReverseWriter, list: unknown[], f: FieldPlan): void {
  for (let i = list.length - 1; i >= 0; i--) {
    f.write(w, list[i] as never);
    w.tag(f.number, f.wire);
  }
}

function writeMap(w: ReverseWriter, map: Json, f: FieldPlan): void {
  const keys = Object.keys(map).sort();
  for (let i = keys.length - 1; i >= 0; i--) {
    const before = w.length;
    f.write(w, map[keys[i]!] as never);
    w.tag(2, f.wire);
    w.stringField(1, keys[i]!);
    w.varint(w.length - before);
    w.tag(f.number, Wire.Bytes);
  }
}

/** Encodes a message without the envelope, as used in lists and in `raw`. */
export function encodeMessage(schema: MessageSchema, object: object): Uint8Array<ArrayBuffer> {
  const w = new ReverseWriter();
  writeFields(w, object as Json, planOf(schema));
  return w.finish();
}

/** Writes the envelope's TypeMeta, which precedes the message. */
function writeType(w: ReverseWriter, type: { apiVersion: string; kind: string }): void {
  w.nested(1, () => {
    w.stringField(2, type.kind);
    w.stringField(1, type.apiVersion);
  });
}

/** Writes the envelope's contentEncoding and contentType, which follow the message. */
function writeEncoding(w: ReverseWriter): void {
  w.stringField(4, "");
  w.stringField(3, "");
}

/** Wraps the output of `write` in the envelope. */
function encodeEnvelope(
  w: ReverseWriter,
  type: { apiVersion: string; kind: string },
  write: () => void,
): Uint8Array<ArrayBuffer> {
  writeEncoding(w);
  w.nested(2, write);
  writeType(w, type);
  return w.finish(magic);
}

/** Puts a message into the envelope. */
export function wrapMessage(
  type: { apiVersion: string; kind: string },
  raw: Uint8Array,
): Uint8Array<ArrayBuffer> {
  const w = new ReverseWriter(raw.length + 128);
  return encodeEnvelope(w, type, () => w.raw(raw));
}

/**
 * Encodes an object and wraps it in the runtime.Unknown envelope, which takes its kind and
 * apiVersion from the object.
 */
export function encodeProtobuf(
  schema: MessageSchema,
  object: { apiVersion?: string; kind?: string },
): Uint8Array<ArrayBuffer> {
  const { apiVersion = "", kind = "" } = object;
  const w = new ReverseWriter();
  return encodeEnvelope(w, { apiVersion, kind }, () =>
    writeFields(w, object as Json, planOf(schema)),
  );
}

/** Returns the output of `write`, which is expected to be small. */
function encodeSmall(write: (w: ReverseWriter) => void, prefix?: Uint8Array): Uint8Array {
  const w = new ReverseWriter(16);
  write(w);
  return w.finish(prefix);
}

/** The tag and length of field 2, which holds a list's items or an envelope's message. */
const payloadHeader = (length: number): Uint8Array =>
  encodeSmall((w) => {
    w.varint(length);
    w.tag(2, Wire.Bytes);
  });

/**
 * Encodes a list as chunks. Joining them would copy a long list for every request.
 * @param items results of encodeMessage
 */
export function encodeList(
  type: { apiVersion: string; kind: string },
  metadata: object,
  items: readonly Uint8Array[],
): Uint8Array[] {
  const headersByLength = new Map<number, Uint8Array>();
  const list = [
    encodeSmall((w) => w.nested(1, () => writeFields(w, metadata as Json, planOf(listMeta)))),
  ];
  for (const item of items) {
    if (!headersByLength.has(item.length))
      headersByLength.set(item.length, payloadHeader(item.length));
    list.push(headersByLength.get(item.length)!, item);
  }
  const length = list.reduce((sum, part) => sum + part.length, 0);
  return [
    encodeSmall((w) => writeType(w, type), magic),
    payloadHeader(length),
    ...list,
    encodeSmall(writeEncoding),
  ];
}

/**
 * Encodes a watch frame: a 4-byte length and a WatchEvent. The WatchEvent has no envelope, but
 * `object` must already be wrapped in one.
 */
export function encodeWatchEvent(type: string, object: Uint8Array): Uint8Array<ArrayBuffer> {
  const w = new ReverseWriter(object.length + 64);
  w.nested(2, () => {
    w.bytes(object);
    w.tag(1, Wire.Bytes);
  });
  w.stringField(1, type);
  const out = w.finish(new Uint8Array(4));
  putUint32(out, 0, out.length - 4);
  return out;
}

/** The bytes of a watch frame before and after a message of this length. */
export function watchFrameAround(
  eventType: string,
  type: { apiVersion: string; kind: string },
  length: number,
): [head: Uint8Array, tail: Uint8Array] {
  const tail = encodeSmall(writeEncoding);
  const rest = length + tail.length;
  const head = encodeSmall((w) => {
    w.varint(length);
    w.tag(2, Wire.Bytes);
    writeType(w, type);
    w.raw(magic);
    // RawExtension.raw, inside WatchEvent.object.
    for (const field of [1, 2]) {
      w.varint(w.length + rest);
      w.tag(field, Wire.Bytes);
    }
    w.stringField(1, eventType);
  }, new Uint8Array(4));
  putUint32(head, 0, head.length - 4 + rest);
  return [head, tail];
}
