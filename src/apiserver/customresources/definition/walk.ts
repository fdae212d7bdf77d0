// Traverses a schema and its subschemas.
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";

type Test = (schema: JSONSchemaProps) => boolean;

const isSchema = (value: unknown): value is JSONSchemaProps =>
  typeof value === "object" && value !== null && !Array.isArray(value);

const inOne = (value: unknown, predicate: Test): boolean =>
  isSchema(value) && someSchema(value, predicate);

/** Tests the schemas in a list or a map. */
function inAny(values: object | undefined, predicate: Test): boolean {
  for (const key in values) if (inOne(values[key as keyof object], predicate)) return true;
  return false;
}

/**
 * Whether a predicate is true of a schema or of any subschema. It allocates nothing, since startup
 * walks every CRD.
 */
export const someSchema = (schema: JSONSchemaProps, predicate: Test): boolean =>
  predicate(schema) ||
  (Array.isArray(schema.items) ? inAny(schema.items, predicate) : inOne(schema.items, predicate)) ||
  inAny(schema.allOf, predicate) ||
  inAny(schema.anyOf, predicate) ||
  inAny(schema.oneOf, predicate) ||
  inOne(schema.not, predicate) ||
  inAny(schema.properties, predicate) ||
  inOne(schema.additionalProperties, predicate) ||
  inAny(schema.patternProperties, predicate) ||
  inOne(schema.additionalItems, predicate) ||
  inAny(schema.definitions, predicate) ||
  inAny(schema.dependencies, predicate);
