// All schemas within a schema.
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";

type Test = (schema: JSONSchemaProps) => boolean;

const isSchema = (value: unknown): value is JSONSchemaProps => typeof value === "object" && value !== null && !Array.isArray(value);

const inOne = (value: unknown, holds: Test): boolean => isSchema(value) && someSchema(value, holds);

/** Of a list or a map. */
function inAny(values: object | undefined, holds: Test): boolean {
  for (const key in values) if (inOne(values[key as keyof object], holds)) return true;
  return false;
}

/** Whether something holds of a schema or of one within it. It allocates nothing, since a start walks every CRD. */
export const someSchema = (schema: JSONSchemaProps, holds: Test): boolean =>
  holds(schema) ||
  (Array.isArray(schema.items) ? inAny(schema.items, holds) : inOne(schema.items, holds)) ||
  inAny(schema.allOf, holds) ||
  inAny(schema.anyOf, holds) ||
  inAny(schema.oneOf, holds) ||
  inOne(schema.not, holds) ||
  inAny(schema.properties, holds) ||
  inOne(schema.additionalProperties, holds) ||
  inAny(schema.patternProperties, holds) ||
  inOne(schema.additionalItems, holds) ||
  inAny(schema.definitions, holds) ||
  inAny(schema.dependencies, holds);
