// Message schemas. Built-in ones come from a table that scripts/generate.ts derives from proto/.
// The table is imported as text and parsed on first use, and each message is linked on first
// access.

import type { Decoded, DecodeOptions } from "./decoded.ts";
import schemaJson from "./gen/schema.json" with { type: "text" };
import type { StructType } from "./merge-type.ts";
import { existsIn, type KubernetesVersion, type VersionRange } from "./version.ts";

export type JsonForm =
  | "OBJECT"
  | "TIME"
  | "MICRO_TIME"
  | "DURATION"
  | "QUANTITY"
  | "INT_OR_STRING"
  | "RAW_JSON"
  | "RAW_OBJECT"
  | "STRING_LIST"
  | "SCHEMA_OR_ARRAY"
  | "SCHEMA_OR_BOOL"
  | "SCHEMA_OR_STRING_ARRAY";

export type ScalarName =
  | "string"
  | "bytes"
  | "bool"
  | "int32"
  | "int64"
  | "uint32"
  | "uint64"
  | "double"
  | "float";

/** A string type with known values, such as v1.PullPolicy. */
export interface StringType {
  /** Full name, as "k8s.io.api.core.v1.PullPolicy". */
  readonly name: string;
  readonly values: readonly string[];
  /** No other values are allowed. */
  readonly closed?: boolean;
  /** Maps a value to the Kubernetes version that added it. */
  readonly since?: Readonly<Record<string, string>>;
}

/** One field of a message. Flags that are false, and empty settings, are absent. */
export interface FieldSchema extends VersionRange {
  /** The name in JSON. */
  readonly json: string;
  /** The protobuf field number. */
  readonly number: number;
  /** The scalar type, unless `message` is set. For a map, the type of its values. */
  readonly type?: ScalarName;
  /** The field's message type. For a list or map, the message type of its elements or values. */
  readonly message?: MessageSchema;
  readonly list?: boolean;
  readonly map?: boolean;
  /** The Go field is a pointer, so an absent value is distinct from the zero value. */
  readonly pointer?: boolean;
  /** The message's fields are inlined in the parent's JSON object. */
  readonly inline?: boolean;
  readonly required?: boolean;
  readonly omitEmpty?: boolean;
  readonly omitZero?: boolean;
  readonly default?: unknown;
  /** The string type that lists the values. */
  readonly values?: StringType;
  readonly patchStrategy?: readonly ("merge" | "replace" | "retainKeys")[];
  readonly patchMergeKey?: string;
  readonly listType?: "atomic" | "set" | "map";
  readonly listMapKeys?: readonly string[];
  readonly mapType?: "atomic" | "granular";
  readonly structType?: "atomic" | "granular";
  readonly featureGate?: string;
  /** Elements are any JSON value. */
  readonly any?: boolean;
}

/**
 * Custom behavior that replaces the field list. A CRD uses it to prune, preserve and default by its
 * own schema.
 */
export interface CustomShape {
  /** Decodes parsed JSON. decodeJson() delegates to this method. */
  decode(value: unknown, options: DecodeOptions): Decoded;
  /** How objects merge in an apply. */
  readonly mergeType: StructType;
  /** The schema of objects in OpenAPI v2 or v3. */
  openApiSchema(dialect: 2 | 3): Record<string, unknown>;
}

/** The input from which a MessageSchema is built. */
export interface MessageDefinition {
  /** Defaults to "OBJECT". */
  readonly json?: JsonForm;
  readonly structType?: "atomic" | "granular";
  /** Carries apiVersion and kind. */
  readonly kind?: boolean;
  /** In Go's order. */
  readonly fields?: readonly FieldSchema[];
  readonly customShape?: CustomShape;
}

/**
 * The schema of a message, for codecs, patches, apply, validation and OpenAPI. Derived data is
 * cached in WeakMaps, so it is collected with the schema.
 */
export class MessageSchema {
  /** Full name, as "k8s.io.api.core.v1.Pod". */
  readonly name: string;
  /** For a result of `schemaForVersion`: the message with the fields of all Kubernetes versions. */
  readonly unfilteredSchema: MessageSchema | undefined;
  readonly #define: () => MessageDefinition;
  #definition: MessageDefinition | undefined;
  #jsonFields: readonly FieldSchema[] | undefined;
  #byJsonName: ReadonlyMap<string, FieldSchema> | undefined;

  /** @param define called on first access, so that messages can be recursive */
  constructor(name: string, define: () => MessageDefinition, unfilteredSchema?: MessageSchema) {
    this.unfilteredSchema = unfilteredSchema;
    this.name = name;
    this.#define = define;
  }

  get #resolved(): MessageDefinition {
    this.#definition ??= this.#define();
    return this.#definition;
  }
  get json(): JsonForm {
    return this.#resolved.json ?? "OBJECT";
  }
  get customShape(): CustomShape | undefined {
    return this.#resolved.customShape;
  }
  get structType(): "atomic" | "granular" | undefined {
    return this.#resolved.structType;
  }
  /** Carries apiVersion and kind. */
  get isKind(): boolean {
    return this.#resolved.kind ?? false;
  }
  /** In Go's order. */
  get fields(): readonly FieldSchema[] {
    return this.#resolved.fields ?? [];
  }
  /**
   * The fields of the JSON object, inlined messages flattened, in Go's order; without apiVersion
   * and kind.
   */
  get jsonFields(): readonly FieldSchema[] {
    this.#jsonFields ??= this.fields.flatMap((f) => (f.inline ? f.message!.jsonFields : [f]));
    return this.#jsonFields;
  }
  get byJsonName(): ReadonlyMap<string, FieldSchema> {
    this.#byJsonName ??= new Map(this.jsonFields.map((f) => [f.json, f]));
    return this.#byJsonName;
  }
}

/** A field in the generated table, which refers to types by name. */
type FieldRow = Omit<FieldSchema, "message" | "values"> & {
  readonly message?: string;
  readonly values?: string;
};

interface Table {
  messages: Record<
    string,
    Omit<MessageDefinition, "fields"> & { readonly fields?: readonly FieldRow[] }
  >;
  stringTypes: Record<string, Omit<StringType, "name">>;
}

let parsed: Table | undefined;
const table = (): Table => (parsed ??= JSON.parse(schemaJson as unknown as string) as Table);

const messages = new Map<string, MessageSchema>();
const stringTypes = new Map<string, StringType>();

/**
 * A built-in message by its full name. For an unknown name, the first access throws a RangeError.
 */
export function messageSchema(name: string): MessageSchema {
  let schema = messages.get(name);
  if (!schema) {
    schema = new MessageSchema(name, () => definitionOf(name));
    messages.set(name, schema);
  }
  return schema;
}

const views = new Map<KubernetesVersion, WeakMap<MessageSchema, MessageSchema>>();

/**
 * Returns a message's schema for one Kubernetes version, without the fields and enum values that do
 * not exist in that version.
 */
export function schemaForVersion(version: KubernetesVersion, schema: MessageSchema): MessageSchema {
  if (schema.customShape || schema.json !== "OBJECT") return schema;
  if (!views.has(version)) views.set(version, new WeakMap());
  const view = views.get(version)!;
  if (!view.has(schema)) {
    const fields = () =>
      schema.fields
        .filter((field) => existsIn(version, field))
        .map((field) => fieldForVersion(version, field));
    const define = () => ({ structType: schema.structType, kind: schema.isKind, fields: fields() });
    view.set(schema, new MessageSchema(schema.name, define, schema));
  }
  return view.get(schema)!;
}

function fieldForVersion(version: KubernetesVersion, field: FieldSchema): FieldSchema {
  const { message, values: type } = field;
  if (message) return { ...field, message: schemaForVersion(version, message) };
  if (!type?.since) return field;
  return {
    ...field,
    values: {
      ...type,
      values: type.values.filter((value) => existsIn(version, { since: type.since![value] })),
    },
  };
}

/**
 * All messages that are reachable from `schema`, starting with itself. Messages can be recursive.
 */
export function reachableMessages(schema: MessageSchema): Set<MessageSchema> {
  const found = new Set([schema]);
  for (const message of found)
    for (const { message: inner } of message.jsonFields) if (inner) found.add(inner);
  return found;
}

/** Every message of proto/. */
export const allMessages = (): MessageSchema[] => Object.keys(table().messages).map(messageSchema);

function definitionOf(name: string): MessageDefinition {
  const row = table().messages[name];
  if (!row) throw new RangeError(`no message ${name} in the API schema`);
  return { ...row, fields: row.fields?.map(link) };
}

function link({ message, values, ...rest }: FieldRow): FieldSchema {
  return {
    ...rest,
    ...(message === undefined ? {} : { message: messageSchema(message) }),
    ...(values === undefined ? {} : { values: stringTypeOf(values) }),
  };
}

function stringTypeOf(name: string): StringType {
  let type = stringTypes.get(name);
  if (!type) {
    type = { name, ...table().stringTypes[name]! };
    stringTypes.set(name, type);
  }
  return type;
}

/** The JSON text of the generated schema table. It is an input to the OpenAPI documents' hashes. */
export const schemaText = (): string => schemaJson as unknown as string;
