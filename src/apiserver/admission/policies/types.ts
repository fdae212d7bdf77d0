// Derives the CEL type of a kind from its schema.
import { type Schema, typeOfSchema, types } from "../../../api/cel/mod.ts";
import type { FieldSchema, MessageSchema } from "../../../api/schema.ts";

const anything: Schema = { type: "object", "x-kubernetes-preserve-unknown-fields": true };
const whole = new Set(["int32", "int64", "uint32", "uint64"]);

function schemaOfField(f: FieldSchema, above: readonly MessageSchema[]): Schema {
  const one = (): Schema => {
    if (f.any) return anything;
    if (!f.message) {
      if (f.type === "bool") return { type: "boolean" };
      if (f.type === "double" || f.type === "float") return { type: "number" };
      return whole.has(f.type!) ? { type: "integer" } : { type: "string" };
    }
    const forms: Partial<Record<MessageSchema["json"], Schema>> = {
      OBJECT: above.includes(f.message) ? anything : schemaOfMessage(f.message, above),
      TIME: { type: "string", format: "date-time" },
      MICRO_TIME: { type: "string", format: "date-time" },
      DURATION: { type: "string" },
      INT_OR_STRING: { "x-kubernetes-int-or-string": true },
      QUANTITY: { "x-kubernetes-int-or-string": true },
    };
    return forms[f.message.json] ?? anything;
  };
  if (f.list) return { type: "array", items: one() };
  return f.map ? { type: "object", additionalProperties: one() } : one();
}

/** @param above the enclosing messages, to stop at recursive types */
function schemaOfMessage(message: MessageSchema, above: readonly MessageSchema[] = []): Schema {
  const below = [...above, message];
  return { type: "object", properties: Object.fromEntries(message.jsonFields.map((f) => [f.json, schemaOfField(f, below)])) };
}

const header: Schema["properties"] = { apiVersion: { type: "string" }, kind: { type: "string" } };

/** @param own the schema of a custom kind; undefined for a built-in one */
export function typeOfKind(message: MessageSchema, meta: MessageSchema, own?: Schema): types.Type {
  const schema = own ?? schemaOfMessage(message);
  const properties = { ...schema.properties, ...header, metadata: schemaOfMessage(meta) };
  return typeOfSchema({ ...schema, type: "object", properties }) ?? types.dynType;
}
