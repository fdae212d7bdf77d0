// Message schemas. Built-in ones come from a table that scripts/generate.ts derives from proto/.
// The table is imported as text and parsed on first use, and each message is linked on first
// access.

import schemaJson from "./gen/schema.json" with { type: "text" };
import {
  type FieldSchema,
  type MessageDefinition,
  MessageSchema,
  type StringType,
} from "./message-schema.ts";
import { existsIn, type KubernetesVersion } from "./version.ts";

export {
  type CustomShape,
  type FieldSchema,
  MessageSchema,
  type ScalarName,
  type StringType,
} from "./message-schema.ts";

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
