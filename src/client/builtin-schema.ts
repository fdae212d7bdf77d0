// The schemas of built-in types, for a custom resource that embeds one.
import { isRequired } from "../api/openapi/annotations.ts";
import { allMessages, type FieldSchema, type MessageSchema } from "../api/schema.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { checkArgument, nearestName } from "./check-arguments.ts";
import type { JsonSchema } from "./schema-values.ts";

const QUANTITY = String.raw`^[+-]?(\d+(\.\d*)?|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?$`;

const intOrString = (text: JsonSchema = {}): JsonSchema => ({
  anyOf: [{ type: "integer" }, { type: "string", ...text }],
});
const stringMap = (): JsonSchema => ({ type: "object", additionalProperties: { type: "string" } });

/** Scalars, and the messages whose JSON form is not an object. */
const simpleSchemas: Readonly<Record<string, () => JsonSchema>> = {
  string: () => ({ type: "string" }),
  bytes: () => ({ type: "string", format: "byte" }),
  bool: () => ({ type: "boolean" }),
  int32: () => ({ type: "integer", format: "int32" }),
  int64: () => ({ type: "integer", format: "int64" }),
  double: () => ({ type: "number" }),
  TIME: () => ({ type: "string", format: "date-time", nullable: true }),
  MICRO_TIME: () => ({ type: "string", format: "date-time", nullable: true }),
  DURATION: () => ({ type: "string" }),
  QUANTITY: () => intOrString({ pattern: QUANTITY }),
  INT_OR_STRING: () => intOrString(),
  RAW_OBJECT: () => ({ type: "object" }),
  STRING_LIST: () => ({ type: "array", items: { type: "string" } }),
};

/** The metadata that a template can have. */
const templateMetadata = (): JsonSchema => ({
  type: "object",
  properties: {
    name: { type: "string" },
    namespace: { type: "string" },
    labels: stringMap(),
    annotations: stringMap(),
    finalizers: { type: "array", items: { type: "string" } },
  },
});

function valueSchema(field: FieldSchema, parents: readonly MessageSchema[]): JsonSchema {
  if (field.message) return messageSchemaOf(field.message, parents);
  const values = field.values?.closed ? { enum: field.values.values } : {};
  return { ...simpleSchemas[field.type ?? ""]?.(), ...values };
}

/** A CRD's list keys must be required, or have a default. */
function withListKeys(item: JsonSchema, { listMapKeys = [], message }: FieldSchema): JsonSchema {
  const properties = { ...(item.properties as Record<string, JsonSchema>) };
  const required = new Set(item.required as string[] | undefined);
  for (const key of listMapKeys) {
    const fallback = message?.jsonFields.find(({ json }) => json === key)?.default;
    if (fallback === undefined) required.add(key);
    else properties[key] = { ...properties[key], default: fallback };
  }
  return { ...item, properties, ...(required.size > 0 && { required: [...required] }) };
}

function fieldSchema(field: FieldSchema, parents: readonly MessageSchema[]): JsonSchema {
  const value = field.any ? {} : valueSchema(field, parents);
  const mapType = field.mapType ?? field.structType;
  const merging = mapType ? { "x-kubernetes-map-type": mapType } : {};
  if (field.map) return { type: "object", additionalProperties: value, ...merging };
  if (!field.list) return { ...value, ...merging };
  const list = { type: "array", "x-kubernetes-list-type": field.listType ?? "atomic" };
  if (field.listType !== "map") return { ...list, items: value };
  const items = withListKeys(value, field);
  return { ...list, items, "x-kubernetes-list-map-keys": field.listMapKeys };
}

function messageSchemaOf(message: MessageSchema, parents: readonly MessageSchema[]): JsonSchema {
  if (message.json !== "OBJECT") return simpleSchemas[message.json]?.() ?? {};
  if (message.name.endsWith(".meta.v1.ObjectMeta")) return templateMetadata();
  // A CRD cannot be recursive.
  if (parents.includes(message)) return { type: "object" };
  const properties: Record<string, JsonSchema> = message.isKind
    ? { apiVersion: { type: "string" }, kind: { type: "string" } }
    : {};
  for (const field of message.jsonFields)
    properties[field.json] = fieldSchema(field, [...parents, message]);
  const required = message.jsonFields
    .filter((field) => isRequired(message.name, field, DEFAULT_VERSION))
    .map(({ json }) => json);
  return {
    type: "object",
    properties,
    ...(required.length > 0 && { required }),
    ...(message.structType && { "x-kubernetes-map-type": message.structType }),
  };
}

/** "k8s.io.api.apps.v1.DeploymentSpec" is "apps/v1/DeploymentSpec". The core group has no name. */
const shortNameOf = ({ name }: MessageSchema): string =>
  name
    .split(".")
    .slice(-3)
    .join("/")
    .replace(/^core\//, "");

/**
 * The JSON Schema of a built-in type, for a field of a `customResource`:
 * `z.custom<ResourceRequirements>().meta(builtinSchema("v1/ResourceRequirements"))`.
 * @param name such as "v1/PodTemplateSpec", "meta/v1/LabelSelector" or "apps/v1/DeploymentStrategy"
 * @throws TypeError for an unknown name
 */
export function builtinSchema(name: string): Record<string, unknown> {
  checkArgument("builtinSchema", "name", name, "string");
  const messages = new Map(allMessages().map((message) => [shortNameOf(message), message]));
  const message = messages.get(name);
  if (message) return messageSchemaOf(message, []);
  const names = [...messages.keys()];
  const type = name.split("/").at(-1);
  const nearest = names.find((each) => each.endsWith(`/${type}`)) ?? nearestName(name, names);
  throw new TypeError(
    `builtinSchema: ${JSON.stringify(name)} is not a built-in type (${nearest ? `did you mean ${nearest}?` : 'write it like "v1/ResourceRequirements"'})`,
  );
}
