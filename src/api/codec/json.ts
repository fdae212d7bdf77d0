// Converts JSON to the canonical in-memory form, as a round trip through Go's types would. Unknown
// fields are dropped and reported, quantities and times are canonicalized, empty optional values
// are omitted, and fields that Go always writes are added.

import { stringifyJson } from "../../platform/bigint-json.ts";
import type { Decoded, DecodeOptions } from "../decoded.ts";
import { copy, setKey } from "../equal.ts";
import { isKnownPart } from "../known-parts.ts";
import { MAX_STRICT_ERRORS } from "../limits.ts";
import type { FieldSchema, MessageSchema } from "../message-schema.ts";
import { canonicalQuantity, roundedUpToMilli } from "../quantity.ts";
import { fitsInt64, numberIfExact, roundInt64 } from "./exact.ts";
import { isInterned } from "./raw-json.ts";
import { cachedCanonicalForm } from "./shared-messages.ts";
import { canonicalMicroTime, canonicalTime, formatDuration, parseDuration } from "./time.ts";

/** A value that does not fit its field, with the message of Go's decoder. */
export class DecodeError extends Error {
  override name = "DecodeError";
}

type Json = Record<string, unknown>;
type Decode = (d: Decoder, value: unknown, field: FieldPlan) => unknown;

/** How an absent field is represented. */
enum Absent {
  Omit,
  Value,
  Struct,
}

interface FieldPlan {
  name: string;
  /** Go's type of one value, for errors. */
  goType: string;
  shape: "one" | "list" | "map";
  decode: Decode;
  /** A single string, which is kept as it is. */
  isText: boolean;
  absent: Absent;
  /** The value to use with Absent.Value. */
  zero: unknown;
  /** A zero scalar, or an empty list or map, counts as absent. */
  dropZero: boolean;
  /** Go would write an empty list or map again, as long as it does not pass through protobuf. */
  writesEmpty: boolean;
  /** The value that a null list element or map value decodes to. */
  nullElement: unknown;
  message?: MessageSchema;
  /** Built lazily, because messages can be recursive. */
  plan?: MessagePlan;
}

interface MessagePlan {
  name: string;
  goType: string;
  isKind: boolean;
  fields: FieldPlan[];
  /** The index in `fields`, by name. */
  indexByName: Map<string, number>;
}

export interface ReplyOptions {
  /** Matches field names in any letter case. */
  readonly ignoresCase: boolean;
  /** They are dropped by default. Keep them in a value that is passed on. */
  readonly unknownFields?: "keep" | "reject";
}

class Decoder {
  /** Set for the reply of another program, which is not stored. */
  reply: ReplyOptions | undefined;
  unknownFields: string[] = [];
  rounded: Decoded["rounded"];
  /**
   * The path to the value being decoded: field names, list indices and map keys. Map keys are
   * prefixed with a NUL character.
   */
  stack: (string | number)[] = [];
  structName = "";

  path(): string {
    let text = "";
    for (const p of this.stack) {
      if (typeof p === "number") text += `[${p}]`;
      else text += (text === "" ? "" : ".") + (p.startsWith("\0") ? p.slice(1) : p);
    }
    return text;
  }

  mismatch(what: string, type: string): DecodeError {
    const path = this.stack
      .filter((p) => typeof p === "string" && p !== "" && !p.startsWith("\0"))
      .join(".");
    const into = path === "" ? "value" : `struct field ${this.structName}.${path}`;
    return new DecodeError(`json: cannot unmarshal ${what} into Go ${into} of type ${type}`);
  }
}

/** The name of a JSON type in Go's errors. */
export const kindOfValue = (v: unknown): string =>
  Array.isArray(v)
    ? "array"
    : typeof v === "boolean"
      ? "bool"
      : typeof v === "bigint"
        ? "number"
        : typeof v;

const text: Decode = (d, v, f) => {
  if (typeof v !== "string") throw d.mismatch(kindOfValue(v), f.goType);
  return v;
};
const bool: Decode = (d, v, f) => {
  if (typeof v !== "boolean") throw d.mismatch(kindOfValue(v), f.goType);
  return v;
};
const isNumeric = (v: unknown): v is number | bigint =>
  typeof v === "number" || typeof v === "bigint";
const fitsInt32 = (v: number | bigint): boolean => (Number(v) | 0) === Number(v);
/** Go quotes the literal, and JavaScript would round the digits of 2^63. */
const allDigits = (v: number | bigint): number | bigint => (v === 2 ** 63 ? BigInt(v) : v);

const int32: Decode = (d, v, f) => {
  if (!isNumeric(v)) throw d.mismatch(kindOfValue(v), f.goType);
  if (!fitsInt32(v)) throw d.mismatch(`number ${allDigits(v)}`, f.goType);
  return Number(v);
};
const int64: Decode = (d, v, f) => {
  if (!isNumeric(v)) throw d.mismatch(kindOfValue(v), f.goType);
  // A decoder gives a BigInt for the least int64, so the double -2^63 is an integer below it.
  const fits = typeof v === "bigint" ? fitsInt64(v) : Number.isInteger(v) && Math.abs(v) < 2 ** 63;
  if (!fits) throw d.mismatch(`number ${allDigits(v)}`, f.goType);
  if (typeof v === "bigint" && numberIfExact(v) === v) d.rounded ??= { field: d.path(), value: v };
  return roundInt64(v);
};
const double: Decode = (d, v, f) => {
  if (!isNumeric(v)) throw d.mismatch(kindOfValue(v), f.goType);
  if (!Number.isFinite(Number(v))) throw d.mismatch(`number ${v}`, f.goType);
  return Number(v);
};

const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/** Go also reads a list of numbers as bytes. */
function base64OfList(d: Decoder, list: readonly unknown[]): string {
  const characters = list.map((item) => {
    const byte = item ?? 0;
    if (!isNumeric(byte)) throw d.mismatch(kindOfValue(byte), "uint8");
    if ((Number(byte) & 0xff) !== byte) throw d.mismatch(`number ${byte}`, "uint8");
    return String.fromCharCode(byte);
  });
  return btoa(characters.join(""));
}

const bytes: Decode = (d, v, f) => {
  if (Array.isArray(v)) return base64OfList(d, v);
  if (typeof v !== "string") throw d.mismatch(kindOfValue(v), f.goType);
  if (BASE64.test(v)) return v;
  const clean = v.replace(/[\r\n]/g, "");
  if (BASE64.test(clean)) return clean;
  const bad = /[^A-Za-z0-9+/\r\n]/.exec(v);
  throw new DecodeError(
    `illegal base64 data at input byte ${bad ? bad.index : Math.floor(v.length / 4) * 4}`,
  );
};

/**
 * Runs a parser and rethrows its RangeError, which has upstream's error message, as a DecodeError.
 */
function withDecodeErrors<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (error instanceof RangeError) throw new DecodeError(error.message, { cause: error });
    throw error;
  }
}
const time: Decode = (d, v) => {
  if (typeof v !== "string") throw valueMismatch(d, v, "string");
  return withDecodeErrors(() => canonicalTime(v));
};
const microTime: Decode = (d, v) => {
  if (typeof v !== "string") throw valueMismatch(d, v, "string");
  return withDecodeErrors(() => canonicalMicroTime(v));
};
const duration: Decode = (d, v) => {
  if (typeof v !== "string") throw valueMismatch(d, v, "string");
  return withDecodeErrors(() => formatDuration(parseDuration(v)));
};
const quantity: Decode = (_d, v) => {
  if (typeof v === "string" || typeof v === "number")
    return withDecodeErrors(() => canonicalQuantity(typeof v === "string" ? v.trim() : v));
  return withDecodeErrors(() => canonicalQuantity(stringifyJson(v)));
};
const intOrString: Decode = (d, v) => {
  if (typeof v === "string") return v;
  if (!isNumeric(v)) throw valueMismatch(d, v, "int32");
  if (!fitsInt32(v))
    throw new DecodeError(
      `json: cannot unmarshal number ${allDigits(v)} into Go value of type int32`,
    );
  return Number(v);
};
/** Errors from Go's custom unmarshalers do not name the field. */
const valueMismatch = (_d: Decoder, v: unknown, type: string) =>
  new DecodeError(`json: cannot unmarshal ${kindOfValue(v)} into Go value of type ${type}`);

/** Throws a DecodeError for NaN and infinities, which JSON would store as null. */
export function rejectNonFinite(value: unknown): void {
  if (typeof value === "number" && !Number.isFinite(value))
    throw new DecodeError(`json: cannot unmarshal number ${value} into Go value of type float64`);
  if (typeof value === "object") for (const key in value) rejectNonFinite((value as Json)[key]);
}

const raw: Decode = (_d, v) => {
  if (isInterned(v)) return v;
  rejectNonFinite(v);
  return copy(v);
};

/** Nothing changes a field set in place, so a large stored one needs no copy either. */
const fieldSet: Decode = (d, v, f) => (isKnownPart(v) ? v : raw(d, v, f));

const stringList: Decode = (d, v, f) => {
  if (!Array.isArray(v)) throw d.mismatch(kindOfValue(v), f.goType);
  return v.map((item) => {
    if (item === null) return "";
    if (typeof item !== "string") throw d.mismatch(kindOfValue(item), "string");
    return item;
  });
};

/**
 * Decodes the schema in a union such as JSONSchemaPropsOrBool. Like upstream's custom unmarshalers,
 * it reports no unknown fields.
 */
function jsonSchema(d: Decoder, v: unknown, f: FieldPlan): Json {
  const reported = d.unknownFields.length;
  const schema = decodeMessage(d, v, innerPlan(f), "v1.JSONSchemaProps");
  d.unknownFields.length = reported;
  return schema;
}

const schemaOrArray: Decode = (d, v, f) =>
  Array.isArray(v) ? v.map((s) => jsonSchema(d, s ?? {}, f)) : jsonSchema(d, v, f);
const schemaOrBool: Decode = (d, v, f) => (typeof v === "boolean" ? v : jsonSchema(d, v, f));
const schemaOrStrings: Decode = (d, v, f) =>
  Array.isArray(v) ? stringList(d, v, f) : jsonSchema(d, v, f);

const innerPlan = (f: FieldPlan): MessagePlan => {
  f.plan ??= planOf(f.message!);
  return f.plan;
};
const message: Decode = (d, v, f) =>
  cachedCanonicalForm(v, () => decodeMessage(d, v, innerPlan(f), f.goType));

const scalars: Record<string, { decode: Decode; zero: unknown; goType: string }> = {
  string: { decode: text, zero: "", goType: "string" },
  bytes: { decode: bytes, zero: "", goType: "[]uint8" },
  bool: { decode: bool, zero: false, goType: "bool" },
  int32: { decode: int32, zero: 0, goType: "int32" },
  int64: { decode: int64, zero: 0, goType: "int64" },
  double: { decode: double, zero: 0, goType: "float64" },
};

/** Messages whose JSON form is not an object. `zero` is Go's encoding of the zero value. */
const customCodecs: Record<string, { decode: Decode; zero: unknown }> = {
  TIME: { decode: time, zero: null },
  MICRO_TIME: { decode: microTime, zero: null },
  DURATION: { decode: duration, zero: "0s" },
  QUANTITY: { decode: quantity, zero: "0" },
  INT_OR_STRING: { decode: intOrString, zero: 0 },
  RAW_JSON: { decode: raw, zero: null },
  RAW_OBJECT: { decode: raw, zero: null },
  STRING_LIST: { decode: stringList, zero: null },
  SCHEMA_OR_ARRAY: { decode: schemaOrArray, zero: null },
  SCHEMA_OR_BOOL: { decode: schemaOrBool, zero: false },
  SCHEMA_OR_STRING_ARRAY: { decode: schemaOrStrings, zero: null },
};

/** "k8s.io.api.core.v1.Container" is v1.Container in Go. */
const goName = ({ name }: { name: string }) => name.split(".").slice(-2).join(".");

/**
 * Every map of quantities in the core group is a ResourceList, which upstream's defaulting rounds
 * up to thousandths.
 */
const isResourceList = (owner: MessageSchema | undefined, f: FieldSchema): boolean =>
  f.map === true &&
  f.message?.json === "QUANTITY" &&
  owner?.name.startsWith("k8s.io.api.core.") === true;

/** An object's UID has its own Go type. A user's is a string. */
const isObjectUid = (owner: MessageSchema | undefined, f: FieldSchema): boolean =>
  f.json === "uid" &&
  f.type === "string" &&
  /^k8s\.io\.(?!api\.(auth|certificates))/.test(owner?.name ?? "");

const resourceQuantity: Decode = (d, v, f) => roundedUpToMilli(quantity(d, v, f) as string);

function planField(owner: MessageSchema | undefined, f: FieldSchema): FieldPlan {
  const form = f.message === undefined ? undefined : f.message.json;
  const shape = f.list ? "list" : f.map ? "map" : "one";
  const scalar = f.type === undefined ? undefined : scalars[f.type]!;
  const customCodec = form === undefined || form === "OBJECT" ? undefined : customCodecs[form]!;
  const struct = form === "OBJECT";
  const goType = scalar ? (f.values ? goName(f.values) : scalar.goType) : goName(f.message!);
  const plan: FieldPlan = {
    name: f.json,
    goType: f.goType ?? (isObjectUid(owner, f) ? "types.UID" : goType),
    shape,
    decode: f.any
      ? raw
      : f.json === "fieldsV1"
        ? fieldSet
        : scalar
          ? scalar.decode
          : isResourceList(owner, f)
            ? resourceQuantity
            : customCodec
              ? customCodec.decode
              : message,
    isText: shape === "one" && f.type === "string" && !f.any,
    absent: Absent.Omit,
    zero: undefined,
    dropZero: false,
    writesEmpty: f.pointer === true || !f.omitEmpty,
    nullElement: f.any ? null : struct ? undefined : (scalar ?? customCodec)!.zero,
    // These unions are fields of the JSONSchemaProps that they hold.
    message: form?.startsWith("SCHEMA_OR") ? owner : f.message,
    plan: undefined,
  };
  const optional = f.omitEmpty === true;
  if (shape !== "one" || f.type === "bytes" || form === "STRING_LIST") {
    plan.dropZero = true;
    if (!optional) {
      plan.absent = Absent.Value;
      // The API server writes "[]" only for the items of a list kind.
      plan.zero = null;
    }
  } else if (f.pointer) {
    if (!optional) {
      plan.absent = Absent.Value;
      plan.zero = null;
    }
  } else if (scalar) {
    plan.dropZero = optional;
    if (!optional) {
      plan.absent = Absent.Value;
      plan.zero = scalar.zero;
    }
  } else if (struct) {
    plan.absent = Absent.Struct;
  } else if (!f.omitZero) {
    plan.absent = Absent.Value;
    plan.zero = customCodec!.zero;
  }
  return plan;
}

const plans = new WeakMap<MessageSchema, MessagePlan>();

function planOf(schema: MessageSchema): MessagePlan {
  let plan = plans.get(schema);
  if (plan) return plan;
  const { name } = schema;
  plan = {
    name: name.slice(name.lastIndexOf(".") + 1),
    goType: goName(schema),
    isKind: schema.isKind,
    fields: [],
    indexByName: new Map(schema.jsonFields.map((field, i) => [field.json, i])),
  };
  plans.set(schema, plan);
  plan.fields = schema.jsonFields.map((field) => planField(schema, field));
  if (schema.isKind && plan.name.endsWith("List")) {
    const items = plan.fields.find((f) => f.name === "items");
    if (items) items.zero = undefined;
  }
  return plan;
}

function typeMeta(d: Decoder, value: Json, out: Json, key: "kind" | "apiVersion"): void {
  const v = value[key];
  if (v === undefined) return;
  if (v !== null && typeof v !== "string") {
    d.stack.push(key);
    throw d.mismatch(kindOfValue(v), "string");
  }
  if (v) out[key] = v;
}

function decodeMessage(d: Decoder, value: unknown, plan: MessagePlan, goType: string): Json {
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw d.mismatch(kindOfValue(value), goType);
  const input = value as Json;
  const outer = d.structName;
  d.structName = plan.name;
  const out: Json = {};
  if (plan.isKind) {
    typeMeta(d, input, out, "kind");
    typeMeta(d, input, out, "apiVersion");
  }
  const { fields, indexByName } = plan;
  // Objects are sparse, and looking up a missing property is slow.
  const values = new Array<unknown>(fields.length);
  let hasOtherKeys = false;
  for (const key in input) {
    const at = indexByName.get(key) ?? indexIgnoringCase(d, plan, key);
    if (at === undefined) hasOtherKeys = true;
    // Of keys that differ only in their letter case, the last with a value wins.
    else values[at] = input[key] ?? values[at];
  }
  for (let i = 0; i < fields.length; i++) {
    const f = fields[i]!;
    const v = values[i];
    let result: unknown;
    // Most fields are strings, which need neither a call nor a path for errors.
    if (f.isText && typeof v === "string" && v !== "") result = v;
    else if (v !== undefined && v !== null) result = decodeField(d, v, f);
    if (result !== undefined) out[f.name] = result;
    else if (f.absent === Absent.Value) out[f.name] = f.zero === undefined ? [] : f.zero;
    else if (f.absent === Absent.Struct) {
      d.stack.push(f.name);
      out[f.name] = decodeMessage(d, empty, innerPlan(f), f.goType);
      d.stack.pop();
    }
  }
  if (hasOtherKeys && d.reply) handleUnknown(d, input, plan, out);
  else if (hasOtherKeys) reportUnknown(d, input, plan);
  d.structName = outer;
  return out;
}

function indexIgnoringCase(d: Decoder, plan: MessagePlan, key: string): number | undefined {
  if (!d.reply?.ignoresCase) return undefined;
  const lowerCase = key.toLowerCase();
  const index = plan.fields.findIndex(({ name }) => name.toLowerCase() === lowerCase);
  return index < 0 ? undefined : index;
}

/** Does with the unknown fields of a reply what its options say. */
function handleUnknown(d: Decoder, input: Json, plan: MessagePlan, out: Json): void {
  const { unknownFields } = d.reply!;
  if (!unknownFields) return;
  for (const key in input) {
    if (plan.indexByName.has(key) || indexIgnoringCase(d, plan, key) !== undefined) continue;
    if (unknownFields === "reject")
      throw new DecodeError(`json: unknown field ${JSON.stringify(key)}`);
    setKey(out, key, input[key]);
  }
}

const empty = Object.freeze({});

function decodeField(d: Decoder, v: unknown, f: FieldPlan): unknown {
  d.stack.push(f.name);
  let result: unknown;
  if (f.shape === "one") {
    result = f.decode(d, v, f);
    if (
      f.dropZero &&
      (result === "" ||
        result === 0 ||
        result === false ||
        (Array.isArray(result) && result.length === 0))
    )
      result = undefined;
  } else if (f.shape === "list") result = decodeList(d, v, f);
  else result = decodeMap(d, v, f);
  d.stack.pop();
  return result;
}

function decodeList(d: Decoder, v: unknown, f: FieldPlan): unknown[] | undefined {
  if (!Array.isArray(v)) throw d.mismatch(kindOfValue(v), `[]${f.goType}`);
  if (v.length === 0) return d.reply && f.writesEmpty ? [] : undefined;
  const list = new Array(v.length);
  for (let i = 0; i < v.length; i++) {
    const item = v[i];
    d.stack.push(i);
    list[i] =
      item === null && f.nullElement !== undefined ? f.nullElement : f.decode(d, item ?? empty, f);
    d.stack.pop();
  }
  return list;
}

function decodeMap(d: Decoder, v: unknown, f: FieldPlan): Json | undefined {
  if (typeof v !== "object" || Array.isArray(v))
    throw d.mismatch(kindOfValue(v), `map[string]${f.goType}`);
  const map: Json = {};
  let hasEntries = false;
  const nested = f.message !== undefined;
  for (const key in v as Json) {
    const item = (v as Json)[key];
    if (item === undefined) continue;
    hasEntries = true;
    if (nested) d.stack.push(`\0${key}`);
    setKey(
      map,
      key,
      item === null && f.nullElement !== undefined ? f.nullElement : f.decode(d, item ?? empty, f),
    );
    if (nested) d.stack.pop();
  }
  return hasEntries || (d.reply && f.writesEmpty) ? map : undefined;
}

function reportUnknown(d: Decoder, input: Json, plan: MessagePlan): void {
  for (const key in input) {
    const isKnown =
      plan.indexByName.has(key) || (plan.isKind && (key === "kind" || key === "apiVersion"));
    if (isKnown || input[key] === undefined || d.unknownFields.length >= MAX_STRICT_ERRORS)
      continue;
    d.stack.push(key);
    d.unknownFields.push(`unknown field "${d.path()}"`);
    d.stack.pop();
  }
}

/**
 * Turns parsed JSON into the in-memory form of a message.
 * Throws a DecodeError with upstream's text when a value does not fit.
 */
export function decodeJson(
  schema: MessageSchema,
  value: unknown,
  options: DecodeOptions = {},
): Decoded {
  if (schema.customShape) return schema.customShape.decode(value, options);
  const d = new Decoder();
  const plan = planOf(schema);
  const object = decodeMessage(d, value, plan, plan.goType);
  return {
    object,
    unknownFields: d.unknownFields,
    ...(d.rounded && { rounded: d.rounded }),
    duplicates: (options.duplicates ?? []).map((p) => `duplicate field "${p}"`),
  };
}

/** Decodes parsed JSON as the value of a field without a name. See reply.ts. */
export function decodeReplyValue(
  field: FieldSchema,
  value: unknown,
  options: ReplyOptions,
): unknown {
  const d = new Decoder();
  d.reply = options;
  return decodeField(d, value, planField(undefined, field));
}
