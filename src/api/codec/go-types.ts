// Describes the Go types into which upstream's programs decode JSON, for types that proto/ lacks.
import { type FieldSchema, MessageSchema } from "../message-schema.ts";

/** "any" is a value that stays as it is, like json.RawMessage. */
type Element = "string" | "bool" | "int" | "int64" | "any" | MessageSchema;

/** A scalar, a struct, a slice as `[element]`, or a map as `{ "*": element }`. */
export type GoType = Element | readonly [Element] | { readonly "*": Element };

function elementSchema(element: Element): Partial<FieldSchema> {
  if (element instanceof MessageSchema) return { message: element };
  if (element === "any") return { type: "string", any: true, goType: "interface {}" };
  if (element === "int") return { type: "int64", goType: "int" };
  return { type: element };
}

/** A field that stays absent if the JSON lacks it or has null. */
export function fieldSchemaOf(json: string, type: GoType): FieldSchema {
  const field = { json, number: 0, pointer: true, omitEmpty: true };
  if (typeof type === "string" || type instanceof MessageSchema)
    return { ...field, ...elementSchema(type) };
  if ("*" in type) return { ...field, ...elementSchema(type["*"]), map: true };
  return { ...field, ...elementSchema(type[0]), list: true };
}

/**
 * @param name with its package, as Go's errors show it: "v1.Descriptor"
 * @param fields by their names in JSON
 */
export const struct = (name: string, fields: Readonly<Record<string, GoType>>): MessageSchema =>
  new MessageSchema(name, () => ({
    fields: Object.entries(fields).map(([json, type]) => fieldSchemaOf(json, type)),
  }));
