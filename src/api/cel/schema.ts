// Derives CEL types from OpenAPI schemas, and converts JSON to CEL values lazily.

import { Buffer } from "../../platform/buffer.ts";
import { deepEqual } from "../equal.ts";
import { durationTerms } from "./library/duration-terms.ts";
import { parseDuration, parseTimestamp } from "./library/time.ts";
import {
  boolType,
  bytesType,
  doubleType,
  durationType,
  dynType,
  intType,
  list,
  map,
  object,
  reservedWords,
  stringType,
  type Type,
  timestampType,
} from "./model/types.ts";
import {
  CelError,
  Duration,
  isMap,
  List,
  type ListKeyFunction,
  type MapValue,
  noSuchOverload,
  Timestamp,
  Uint,
  type Value,
} from "./model/values.ts";

/** The parts of an OpenAPI v3 schema that CEL needs. */
export interface Schema {
  readonly type?: string;
  readonly format?: string;
  readonly nullable?: boolean;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: boolean | Schema;
  readonly items?: Schema;
  readonly required?: readonly string[];
  readonly enum?: readonly unknown[];
  readonly default?: unknown;
  readonly maxLength?: number;
  readonly maxItems?: number;
  readonly maxProperties?: number;
  readonly "x-kubernetes-int-or-string"?: boolean;
  readonly "x-kubernetes-preserve-unknown-fields"?: boolean;
  readonly "x-kubernetes-embedded-resource"?: boolean;
  readonly "x-kubernetes-list-type"?: string;
  readonly "x-kubernetes-list-map-keys"?: readonly string[];
}

/** The request size that upstream assumes for cost estimates. */
const MAX_REQUEST_BYTES = 3 * 1024 * 1024;
const escapes: Readonly<Record<string, string>> = {
  __: "underscores",
  ".": "dot",
  "-": "dash",
  "/": "slash",
};

/** Escapes a field name for CEL. Returns undefined if expressions cannot access the field. */
export function escapeName(name: string): string | undefined {
  if (!/^[A-Za-z_./-][A-Za-z0-9_./-]*$/.test(name)) return undefined;
  if (reservedWords.has(name)) return `__${name}__`;
  return name.replace(/__|[-./]/g, (part) => `__${escapes[part]}__`);
}

const stringSchema: Schema = { type: "string" };
const resource: Readonly<Record<string, Schema>> = {
  apiVersion: stringSchema,
  kind: stringSchema,
  metadata: { type: "object", properties: { name: stringSchema, generateName: stringSchema } },
};

/**
 * Adds the fields that expressions can always read on a resource: apiVersion, kind, metadata.name
 * and metadata.generateName.
 */
export function withTypeAndObjectMeta(schema: Schema): Schema {
  const { kind, apiVersion, metadata } = schema.properties ?? {};
  // A schema that already declares all four fields is left unchanged, so its other metadata fields
  // stay accessible.
  const isDeclared = [
    kind,
    apiVersion,
    metadata?.properties?.name,
    metadata?.properties?.generateName,
  ].every((s) => s?.type === "string");
  return isDeclared ? schema : { ...schema, properties: { ...schema.properties, ...resource } };
}

const MAX_NAME_LENGTH = 253;

/** Like `withTypeAndObjectMeta`, with names no longer than valid ones. */
function withBoundedNames(schema: Schema): Schema {
  const resource = withTypeAndObjectMeta(schema);
  if (resource === schema) return schema;
  const given = schema.properties?.metadata?.properties;
  const text = (field: string, max: number): Schema => ({
    type: "string",
    maxLength: Math.min(given?.[field]?.maxLength ?? max, max),
  });
  const properties = {
    name: text("name", MAX_NAME_LENGTH),
    generateName: text("generateName", MAX_NAME_LENGTH - 1),
  };
  const metadata = { type: "object", properties };
  return { ...resource, properties: { ...resource.properties, metadata } };
}

const withSizeBounds = (t: Type, minSerializedSize: number, max?: number): Type => ({
  ...t,
  minSerializedSize,
  ...(max !== undefined && { maxElements: Math.max(0, max) }),
});

function typeOfString({ format, maxLength, enum: values }: Schema): Type {
  switch (format) {
    case "byte":
      return withSizeBounds(bytesType, 2, maxLength ?? MAX_REQUEST_BYTES - 2);
    case "duration":
      return withSizeBounds(durationType, 3, 32);
    case "date":
      return withSizeBounds(timestampType, 12, 12);
    case "date-time":
      return withSizeBounds(timestampType, 21, 32);
  }
  const longest = values?.length
    ? Math.max(...values.map((v) => (typeof v === "string" ? Buffer.byteLength(v) : 0)))
    : MAX_REQUEST_BYTES - 2;
  // A character takes up to four bytes.
  return withSizeBounds(stringType, 2, maxLength === undefined ? longest : maxLength * 4);
}

interface TypeOptions {
  /** Whether the schema is that of a resource, even if it is not an embedded one. */
  readonly isResource?: boolean;
  /** Whether cost estimates assume valid names in every resource, at any depth. */
  readonly boundsNames?: boolean;
}

/** The CEL type of a schema; undefined if expressions cannot access the value. */
export function typeOfSchema(
  given: Schema,
  { isResource, boundsNames = false }: TypeOptions = {},
): Type | undefined {
  if (given["x-kubernetes-int-or-string"])
    return withSizeBounds(
      dynType,
      1,
      given.maxLength === undefined ? MAX_REQUEST_BYTES - 2 : given.maxLength * 4,
    );
  const asResource = boundsNames ? withBoundedNames : withTypeAndObjectMeta;
  const schema = isResource || given["x-kubernetes-embedded-resource"] ? asResource(given) : given;
  const nested: TypeOptions = { boundsNames };
  switch (schema.type) {
    case "array": {
      const element = schema.items && typeOfSchema(schema.items, nested);
      return (
        element &&
        withSizeBounds(
          list(element),
          2,
          schema.maxItems ?? Math.floor((MAX_REQUEST_BYTES - 2) / (element.minSerializedSize! + 1)),
        )
      );
    }
    case "object":
      return typeof schema.additionalProperties === "object"
        ? mapType(schema, typeOfSchema(schema.additionalProperties, nested))
        : objectType(schema, nested);
    case "string":
      return typeOfString(schema);
    case "boolean":
      return withSizeBounds(boolType, 4);
    case "number":
      return withSizeBounds(doubleType, 1);
    case "integer":
      return withSizeBounds(intType, 1);
    default:
      return undefined;
  }
}

function mapType({ maxProperties }: Schema, value: Type | undefined): Type | undefined {
  // Each JSON map entry is counted as its value plus 6 bytes for the key, its quotes, a colon and a
  // comma.
  return (
    value &&
    withSizeBounds(
      map(withSizeBounds(stringType, 2), value),
      2,
      maxProperties ?? Math.floor((MAX_REQUEST_BYTES - 2) / (value.minSerializedSize! + 6)),
    )
  );
}

function objectType({ properties = {}, required = [] }: Schema, options: TypeOptions): Type {
  const fields = new Map<string, Type>();
  let minSerializedSize = 2;
  for (const [name, property] of Object.entries(properties)) {
    const type = typeOfSchema(property, options);
    if (!type) continue;
    const escaped = escapeName(name);
    if (escaped !== undefined) fields.set(escaped, type);
    // A field with a default can be omitted from the request.
    if (required.includes(name) && property.default === undefined)
      minSerializedSize += name.length + type.minSerializedSize! + 4;
  }
  return withSizeBounds(object("object", fields), minSerializedSize);
}

/** The key function for a list of type set or map. */
function listKeyFunction(schema: Schema): ListKeyFunction | undefined {
  if (schema["x-kubernetes-list-type"] === "set") return keyText;
  if (schema["x-kubernetes-list-type"] !== "map") return undefined;
  const keys = (schema["x-kubernetes-list-map-keys"] ?? []).map((key) => escapeName(key) ?? key);
  return (v) => JSON.stringify(keys.map((key) => keyText((v as MapValue).get(key) ?? null)));
}

/** A text that equal values share, and unequal ones do not. */
function keyText(v: Value): string {
  if (typeof v === "bigint" || typeof v === "number") return `n${v}`;
  if (typeof v === "string") return JSON.stringify(v);
  if (v instanceof Uint) return `n${v.value}`;
  if (v instanceof Uint8Array) return `b${v.join(".")}`;
  if (v instanceof Duration) return `d${v.nanos}`;
  if (v instanceof Timestamp) return `t${v.nanos}`;
  if (v instanceof List) {
    const items = v.items.map(keyText);
    return `[${v.keyOf ? items.sort() : items}]`;
  }
  if (!isMap(v)) return String(v);
  const fields = v.keys().map((key) => `${keyText(key)}:${keyText(v.get(key) ?? null)}`);
  return `{${fields.sort()}}${v instanceof ObjectValue ? v.hiddenFieldsText() : ""}`;
}

/** Returns the name of the Go type that a JSON value decodes to, for error messages. */
function goType(json: unknown): string {
  if (typeof json === "bigint") return "int64";
  if (typeof json === "number") return Number.isInteger(json) ? "int64" : "float64";
  if (typeof json === "boolean") return "bool";
  if (typeof json === "string") return "string";
  return Array.isArray(json) ? "[]interface {}" : "map[string]interface {}";
}

const typeError = (what: string) => new CelError(`invalid data, expected ${what}`);

/** Converts JSON according to its schema. Lists and objects are converted on first access. */
export function fromJson(json: unknown, schema: Schema): Value {
  if (json === null || json === undefined) {
    if (schema.nullable) return null;
    throw new CelError("invalid data, got null for schema with nullable=false");
  }
  if (schema["x-kubernetes-int-or-string"]) {
    if (typeof json === "string") return json;
    if (typeof json === "bigint" || (typeof json === "number" && Number.isInteger(json)))
      return BigInt(json);
    throw typeError("XIntOrString value to be either a string or integer");
  }
  switch (schema.type) {
    case "object":
      if (typeof json !== "object" || Array.isArray(json))
        throw typeError("a map for the provided schema with type=object");
      return new ObjectValue(
        json as Record<string, unknown>,
        schema["x-kubernetes-embedded-resource"] ? withTypeAndObjectMeta(schema) : schema,
      );
    case "array": {
      if (!Array.isArray(json)) throw typeError("an array for the provided schema with type=array");
      const { items } = schema;
      if (!items) throw new CelError("invalid array type, expected Items with a non-empty Schema");
      return new List(() => json.map((item) => fromJson(item, items)), listKeyFunction(schema));
    }
    case "string":
      if (typeof json !== "string") throw typeError(`string, got ${goType(json)}`);
      return fromText(json, schema.format);
    case "boolean":
      if (typeof json !== "boolean") throw typeError(`bool, got ${goType(json)}`);
      return json;
    case "number":
      if (typeof json !== "number" && typeof json !== "bigint")
        throw typeError(`float, got ${goType(json)}`);
      return Number(json);
    case "integer":
      if (typeof json !== "bigint" && !Number.isInteger(json))
        throw typeError(`int, got ${goType(json)}`);
      return BigInt(json as number | bigint);
    default:
      return fromUntypedJson(json);
  }
}

const durationUnits: readonly (readonly [name: RegExp, factor: number, unit: string])[] = [
  [/^n/i, 1, "ns"],
  [/^([uµμ]|micro)/i, 1, "us"],
  [/^(ms|milli)/i, 1, "ms"],
  [/^s/i, 1, "s"],
  [/^m/i, 1, "m"],
  [/^h/i, 1, "h"],
  [/^d/i, 24, "h"],
  [/^w/i, 168, "h"],
];

/**
 * Rewrites an OpenAPI duration in Go's units. OpenAPI also allows days, weeks and spelled-out
 * units: "2d", "5 minutes".
 */
const inGoUnits = (text: string): string =>
  text.replace(
    /([+-]?)([\d.]+)\s*([a-zµμ]+)\s*/giy,
    (term, sign: string, amount: string, name: string) => {
      const [, factor, unit] = durationUnits.find(([pattern]) => pattern.test(name)) ?? [];
      return factor ? `${sign}${factor === 1 ? amount : Number(amount) * factor}${unit}` : term;
    },
  );

function durationOf(text: string): Value {
  try {
    return parseDuration(inGoUnits(text));
  } catch (error) {
    const terms = durationTerms(text);
    if (terms.length === 0) throw error;
    return parseDuration(inGoUnits(terms.join("")));
  }
}

function fromText(text: string, format?: string): Value {
  try {
    if (format === "duration") return durationOf(text);
    if (format === "date") return parseTimestamp(`${text}T00:00:00Z`);
    if (format === "date-time") return parseTimestamp(text.replace(",", "."));
  } catch (e) {
    if (e instanceof CelError)
      throw new CelError(`Invalid ${format} formatted string ${text}: ${e.message}`);
    throw e;
  }
  if (format !== "byte") return text;
  const bytes = Buffer.from(text, "base64");
  if (bytes.toString("base64") !== text)
    throw new CelError(`Invalid byte formatted string ${text}: illegal base64 data`);
  return new Uint8Array(bytes);
}

/** Converts a JSON value that has no schema to a CEL value. */
export function fromUntypedJson(json: unknown): Value {
  if (json === null || json === undefined) return null;
  if (typeof json === "number") return Number.isInteger(json) ? BigInt(json) : json;
  if (Array.isArray(json)) return new List(json.map(fromUntypedJson));
  if (typeof json === "object") return new ObjectValue(json as Record<string, unknown>, {});
  return json as string | boolean | bigint;
}

/** A JSON object. Each field is converted once, on first access. */
class ObjectValue implements MapValue {
  readonly isMap = true;
  readonly #json: Readonly<Record<string, unknown>>;
  readonly #schema: Schema;
  readonly #convertedFields = new Map<string, Value | undefined>();

  constructor(json: Readonly<Record<string, unknown>>, schema: Schema) {
    this.#json = json;
    // All fields of an object that declares none are unknown, so expressions cannot access them.
    const declaresNoFields =
      schema.type === "object" &&
      !schema.properties &&
      typeof schema.additionalProperties !== "object";
    this.#schema = declaresNoFields ? { ...schema, properties: {} } : schema;
  }

  get size(): number {
    return this.#names().length;
  }

  /** A field that is set to undefined is absent, as in JSON. */
  #names(): string[] {
    return Object.keys(this.#json).filter((name) => this.#json[name] !== undefined);
  }

  keys(): Value[] {
    const { properties } = this.#schema;
    if (!properties) return this.#names();
    return this.#names().flatMap((name) =>
      Object.hasOwn(properties, name) ? [escapeName(name) ?? name] : [],
    );
  }

  get(key: Value): Value | undefined {
    if (typeof key !== "string") return undefined;
    if (!this.#convertedFields.has(key)) this.#convertedFields.set(key, this.#read(key));
    return this.#convertedFields.get(key);
  }

  /** The preserved unknown fields, which can be all that tells two elements of a set apart. */
  hiddenFieldsText(): string {
    const { properties } = this.#schema;
    const hidden = Object.entries(this.#json).filter(
      ([name]) => properties && !Object.hasOwn(properties, name),
    );
    return hidden.length === 0 ? "" : keyText(fromUntypedJson(Object.fromEntries(hidden)));
  }

  /** Compares the preserved unknown fields. */
  hiddenFieldsEqual(other: MapValue): boolean {
    const { properties } = this.#schema;
    if (!properties || !(other instanceof ObjectValue)) return true;
    const unknown = Object.keys(this.#json).filter((name) => !Object.hasOwn(properties, name));
    // Upstream can compare unknown fields only if both objects have a schema.
    if (unknown.length > 0 && !other.#schema.type) throw noSuchOverload();
    return unknown.every(
      (name) => !Object.hasOwn(other.#json, name) || deepEqual(this.#json[name], other.#json[name]),
    );
  }

  #read(key: string): Value | undefined {
    const { properties, additionalProperties } = this.#schema;
    const name =
      properties && key.includes("__")
        ? Object.keys(properties).find((p) => escapeName(p) === key)
        : key;
    if (name === undefined || !Object.hasOwn(this.#json, name)) return undefined;
    const json = this.#json[name];
    if (json === undefined) return undefined;
    if (!properties)
      return typeof additionalProperties === "object"
        ? fromJson(json, additionalProperties)
        : fromUntypedJson(json);
    // A null field counts as absent.
    return json === null || !Object.hasOwn(properties, name)
      ? undefined
      : fromJson(json, properties[name]!);
  }
}
