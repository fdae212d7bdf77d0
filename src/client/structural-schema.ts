// Converts JSON Schema (draft 2020-12) to the structural schema of a CRD. What Kubernetes cannot
// check is an error, because the TypeScript type would promise it.
import { isObject } from "../api/equal.ts";
import { CUSTOM_TYPE } from "./schema-libraries.ts";
import {
  goPattern,
  type JsonSchema,
  withConditions,
  withExactNumbers,
  withWiderFormat,
} from "./schema-values.ts";

const PRESERVE = "x-kubernetes-preserve-unknown-fields";
const RULES = "x-kubernetes-validations";
/** A CRD has these keywords too. schema-values.ts corrects those whose meaning differs. */
const SHARED =
  /^(type|title|description|default|enum|format|nullable|required|multipleOf|(min|max)(imum|Length|Items|Properties)|x-kubernetes-.+)$/;
/** These validate nothing. */
const ANNOTATION =
  /^(\$?id|\$schema|\$defs|\$comment|examples?|deprecated|readOnly|writeOnly|contentEncoding|contentMediaType)$/;
/** Go's regular expressions cannot look ahead or behind. */
const LOOKAROUND = /\(\?<?[=!]/;
const BACKREFERENCE = /(^|[^\\])(\\\\)*\\[1-9k]/;
/** The formats that a CRD can check, and for which libraries add a pattern with a lookaround. */
const CHECKED_FORMAT = /^(email|hostname|uri|uuid|ipv4|ipv6|date|date-time)$/;

interface Place {
  readonly root: JsonSchema;
  /** Such as "spec.ports[]". */
  readonly path: string;
  /** The references that have led here. */
  readonly references: readonly string[];
}

const unsupported = ({ path }: Place, what: string): TypeError =>
  new TypeError(`customResource: ${path}: a CRD cannot have ${what}`);

const below = (place: Place, step: string): Place => ({ ...place, path: place.path + step });

function inlined({ $ref, ...rest }: JsonSchema, place: Place): JsonSchema {
  const reference = String($ref);
  if (place.references.includes(reference))
    throw unsupported(place, "a recursive type: use an unknown value there");
  let target: unknown = reference.startsWith("#") ? place.root : undefined;
  for (const name of reference.split("/").slice(1)) target = Object(target)[name];
  if (!isObject(target)) throw unsupported(place, `the reference ${reference}`);
  return convert(
    { ...target, ...rest },
    { ...place, references: [...place.references, reference] },
  );
}

/** A structural schema has one type for each field. */
function union(alternatives: readonly JsonSchema[], place: Place): JsonSchema {
  const values = alternatives.filter((each) => each.type !== "null" && each.const !== null);
  if (values.length < alternatives.length) {
    // The API server refuses null for any enum, but does not check it against allOf.
    const { enum: allowed, ...rest } = union(values, place);
    return { ...withConditions(rest, allowed ? [{ enum: allowed }] : []), nullable: true };
  }
  const schemas = values.map((each) => convert(each, place));
  if (schemas.length === 1) return schemas[0]!;
  const types = [...new Set(schemas.map(({ type }) => type))].sort();
  const enums = schemas.map((each) => each.enum);
  if (types.length === 1 && enums.every(Array.isArray))
    return { type: types[0], enum: enums.flat() };
  if (schemas.length === 2 && types.join() === "integer,string" && !enums.some(Boolean)) {
    const { type: _, ...bounds } = { ...schemas[0], ...schemas[1] };
    return { ...bounds, "x-kubernetes-int-or-string": true };
  }
  throw unsupported(
    place,
    "this union: use literals of one type, an integer or a string, or one object with optional fields",
  );
}

function otherProperties(value: unknown, { properties }: JsonSchema, place: Place): JsonSchema {
  // The API server drops unknown fields anyway.
  if (value === false) return {};
  if (Object.keys(Object(value)).length === 0) return { [PRESERVE]: true };
  if (Object.keys(properties ?? {}).length > 0)
    throw unsupported(place, "both named fields and a type for all others");
  return { additionalProperties: convert(value as JsonSchema, below(place, ".*")) };
}

function convertKeyword(keyword: string, schema: JsonSchema, place: Place): JsonSchema {
  const value = schema[keyword];
  if (value === undefined || ANNOTATION.test(keyword)) return {};
  if (SHARED.test(keyword)) return { [keyword]: value };
  switch (keyword) {
    case "const":
      return { enum: [value] };
    case "exclusiveMinimum":
      return { minimum: value, exclusiveMinimum: true };
    case "exclusiveMaximum":
      return { maximum: value, exclusiveMaximum: true };
    case "uniqueItems":
      return value ? { "x-kubernetes-list-type": "set" } : {};
    case "anyOf":
    case "oneOf":
      return union(value as JsonSchema[], place);
    case "items":
      return { items: convert(value as JsonSchema, below(place, "[]")) };
    case "additionalProperties":
      return otherProperties(value, schema, place);
    case "properties": {
      const fields = Object.entries(value as Record<string, JsonSchema>).map(([name, field]) => [
        name,
        convert(field, below(place, `.${name}`)),
      ]);
      return fields.length > 0 ? { properties: Object.fromEntries(fields) } : {};
    }
    case "pattern":
      if (BACKREFERENCE.test(String(value)))
        throw unsupported(place, "a pattern with a backreference");
      if (!LOOKAROUND.test(String(value))) return { pattern: goPattern(String(value)) };
      if (CHECKED_FORMAT.test(String(schema.format))) return {};
      throw unsupported(place, "a pattern that looks ahead or behind");
    case "allOf": {
      // Libraries list a string's patterns in this way.
      const parts = value as JsonSchema[];
      if (!parts.every(({ pattern }) => pattern))
        throw unsupported(place, "an intersection: extend the object instead");
      return {
        allOf: parts.map(({ pattern }) => convertKeyword("pattern", { ...schema, pattern }, place)),
      };
    }
    case "propertyNames":
      if (Object.keys(value as object).join() === "type") return {};
      throw unsupported(place, "rules for a map's keys: use plain strings, or an object");
    case "prefixItems":
      throw unsupported(place, "a tuple: use an array or an object");
    default:
      throw unsupported(place, `the keyword ${keyword}`);
  }
}

function convert(schema: JsonSchema, place: Place): JsonSchema {
  if (schema.$ref) return inlined(schema, place);
  if (schema.$comment === CUSTOM_TYPE && !(schema.type || schema.anyOf || schema[PRESERVE]))
    throw unsupported(place, "a custom type without a schema, such as .meta(builtinSchema(…))");
  if (Array.isArray(schema.type))
    return union(
      schema.type.map((type) => ({ ...schema, type })),
      place,
    );
  if (Array.isArray(schema.enum) && schema.enum.includes(null))
    return union(
      schema.enum.map((value) => ({ ...schema, enum: undefined, const: value })),
      place,
    );
  const parts = Object.keys(schema).map((keyword) => convertKeyword(keyword, schema, place));
  const converted: JsonSchema = Object.assign({}, ...parts);
  // A union and its member can both have rules.
  if (converted[RULES]) converted[RULES] = parts.flatMap((part) => part[RULES] ?? []);
  const isAnyObject =
    schema.type === "object" && !schema.properties && !("additionalProperties" in schema);
  if (isAnyObject) converted[PRESERVE] = true;
  if (converted.type === "array") converted.items ??= convert({}, place);
  if (converted.type || converted["x-kubernetes-int-or-string"])
    return withWiderFormat(withExactNumbers(converted));
  const types = new Set((converted.enum as unknown[] | undefined)?.map((value) => typeof value));
  if (types.size === 1) return { type: [...types][0], ...converted };
  // An unknown value can be null, which the API server would drop.
  return { ...converted, [PRESERVE]: true, ...(types.size === 0 && { nullable: true }) };
}

/** @throws TypeError with the path of the first field that a CRD cannot describe */
export const structuralSchema = (root: JsonSchema, path: string): JsonSchema =>
  convert(root, { root, path, references: ["#"] });
