// During a server-side apply, the API server converts objects from which it has removed fields,
// even required ones. An author's typed conversion must never see such an object.
import { deepEqual, isObject } from "../../api/equal.ts";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { fieldSchemaOf, itemsOf } from "../../api/structural/fields.ts";

/** A valid value of the schema's type. The two variants differ in each field. */
function placeholder(schema: JSONSchemaProps, variant: 0 | 1): unknown {
  if (schema.enum?.length) return schema.enum.at(-variant);
  switch (schema.type) {
    case "object":
      return completed({}, schema, variant);
    case "array":
      return variant ? [placeholder(schema.items as JSONSchemaProps, variant)] : [];
    case "boolean":
      return variant === 1;
    case "integer":
    case "number":
      return variant + 1;
    default:
      return String(variant + 1);
  }
}

/** Server-side apply leaves a null in place of an object or list that it has emptied. */
export function withEmptied(value: unknown, schema: JSONSchemaProps | undefined): unknown {
  if (!schema) return value;
  if (value === null && !schema.nullable)
    return { object: {}, array: [] }[schema.type ?? ""] ?? null;
  if (Array.isArray(value)) return value.map((item) => withEmptied(item, itemsOf(schema)));
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, member]) => [
      name,
      withEmptied(member, fieldSchemaOf(schema, name)),
    ]),
  );
}

/** A copy with a placeholder for each missing field that the type promises. */
export function completed(
  value: unknown,
  schema: JSONSchemaProps | undefined,
  variant: 0 | 1,
): unknown {
  if (Array.isArray(value))
    return value.map((item) => completed(item, schema?.items as JSONSchemaProps, variant));
  if (!isObject(value) || !schema) return value;
  const { properties = {}, required = [] } = schema;
  const missing = Object.entries(properties)
    .filter(([name]) => !Object.hasOwn(value, name))
    .filter(([name, field]) => required.includes(name) || field.default !== undefined)
    .map(([name, field]) => [name, placeholder(field, variant)]);
  const present = Object.entries(value).map(([name, member]) => [
    name,
    completed(member, fieldSchemaOf(schema, name), variant),
  ]);
  return Object.fromEntries([...present, ...missing]);
}

/** What the conversions of both variants agree on, and so owes nothing to a placeholder. */
export function commonPart(a: unknown, b: unknown): unknown {
  if (deepEqual(a, b)) return a;
  if (Array.isArray(a) && Array.isArray(b) && a.length === b.length) {
    const items = a.map((item, i) => commonPart(item, b[i]));
    return items.includes(undefined) ? undefined : items;
  }
  if (!isObject(a) || !isObject(b)) return undefined;
  const members = Object.keys(a)
    .map((name) => [name, commonPart(a[name], b[name])])
    .filter(([, member]) => member !== undefined);
  return members.length > 0 ? Object.fromEntries(members) : undefined;
}
