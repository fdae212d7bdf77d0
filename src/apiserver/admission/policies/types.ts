// Derives the CEL type of a kind from its schema.
import { type Schema, typeOfSchema, types } from "../../../api/cel/mod.ts";
import type { FieldSchema, MessageSchema } from "../../../api/schema.ts";

const anything: Schema = { type: "object", "x-kubernetes-preserve-unknown-fields": true };
const integerTypes = new Set(["int32", "int64", "uint32", "uint64"]);

function schemaOfField(f: FieldSchema, ancestors: readonly MessageSchema[]): Schema {
  const elementSchema = (): Schema => {
    if (f.any) return anything;
    if (!f.message) {
      if (f.type === "bool") return { type: "boolean" };
      if (f.type === "double" || f.type === "float") return { type: "number" };
      return integerTypes.has(f.type!) ? { type: "integer" } : { type: "string" };
    }
    const forms: Partial<Record<MessageSchema["json"], Schema>> = {
      OBJECT: ancestors.includes(f.message) ? anything : schemaOfMessage(f.message, ancestors),
      TIME: { type: "string", format: "date-time" },
      MICRO_TIME: { type: "string", format: "date-time" },
      DURATION: { type: "string" },
      INT_OR_STRING: { "x-kubernetes-int-or-string": true },
      QUANTITY: { "x-kubernetes-int-or-string": true },
    };
    return forms[f.message.json] ?? anything;
  };
  if (f.list) return { type: "array", items: elementSchema() };
  return f.map ? { type: "object", additionalProperties: elementSchema() } : elementSchema();
}

/** @param ancestors the enclosing messages, to stop at recursive types */
function schemaOfMessage(message: MessageSchema, ancestors: readonly MessageSchema[] = []): Schema {
  const path = [...ancestors, message];
  return {
    type: "object",
    properties: Object.fromEntries(message.jsonFields.map((f) => [f.json, schemaOfField(f, path)])),
  };
}

const header: Schema["properties"] = { apiVersion: { type: "string" }, kind: { type: "string" } };

/** @param crdSchema the schema of a custom kind; undefined for a built-in one */
export function typeOfKind(
  message: MessageSchema,
  meta: MessageSchema,
  crdSchema?: Schema,
): types.Type {
  const schema = crdSchema ?? schemaOfMessage(message);
  const properties = { ...schema.properties, ...header, metadata: schemaOfMessage(meta) };
  return typeOfSchema({ ...schema, type: "object", properties }) ?? types.dynType;
}
