// Checks that a CRD's schema is structural: every field has a type outside allOf, anyOf, oneOf and
// not. Pruning, defaulting and OpenAPI depend on that.
import { compileRegex } from "../../../api/cel/library/regex.ts";
import { CelError } from "../../../api/cel/mod.ts";
import { deepEqual } from "../../../api/equal.ts";
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { itemsOf } from "../../../api/structural/fields.ts";
import { ErrorList } from "../../../api/validation/errors.ts";

type Level = "root" | "item" | "field";

export const intOrString: readonly JSONSchemaProps[] = [{ type: "integer" }, { type: "string" }];
export const isIntOrString = (alternatives: readonly JSONSchemaProps[] | undefined): boolean =>
  deepEqual(alternatives, intOrString);

export function checkStructural(schema: JSONSchemaProps, errors: ErrorList, at: string): void {
  const structuralErrors = new ErrorList();
  checkLevel(schema, structuralErrors, at, "root");
  checkComplete(schema, schema, structuralErrors, at);
  structuralErrors.list.sort((a, b) =>
    `${a.field}: ${a.message}` < `${b.field}: ${b.message}` ? -1 : 1,
  );
  errors.list.push(...structuralErrors.list);
}

const needsType: Readonly<Record<Level, string>> = {
  root: "must not be empty at the root",
  item: "must not be empty for specified array items",
  field: "must not be empty for specified object fields",
};

function checkLevel(schema: JSONSchemaProps, errors: ErrorList, at: string, level: Level): void {
  const { type = "", properties = {}, additionalProperties } = schema;
  const items = itemsOf(schema);
  const embedded = schema["x-kubernetes-embedded-resource"] === true;
  const preservesUnknown = schema["x-kubernetes-preserve-unknown-fields"] === true;
  const allowsIntOrString = schema["x-kubernetes-int-or-string"] === true;
  if (type === "array" && !items) errors.required(`${at}.items`, "must be specified");
  if (items) checkLevel(items, errors, `${at}.items`, "item");
  for (const [name, property] of Object.entries(properties))
    checkLevel(property, errors, `${at}.properties[${name}]`, "field");
  if (additionalProperties !== undefined && level === "root")
    errors.forbidden(`${at}.additionalProperties`, "must not be used at the root");
  if (typeof additionalProperties === "object")
    checkLevel(additionalProperties, errors, `${at}.additionalProperties`, "field");
  if (allowsIntOrString && preservesUnknown)
    errors.invalid(
      `${at}.x-kubernetes-preserve-unknown-fields`,
      true,
      "must be false if x-kubernetes-int-or-string is true",
    );
  if (allowsIntOrString && embedded)
    errors.invalid(
      `${at}.x-kubernetes-embedded-resource`,
      true,
      "must be false if x-kubernetes-int-or-string is true",
    );
  checkValues(
    schema,
    errors,
    at,
    isIntOrString(schema.anyOf),
    isIntOrString(schema.allOf?.[0]?.anyOf),
  );
  if (embedded && type !== "object") {
    const why = "must be object if x-kubernetes-embedded-resource is true";
    if (type === "") errors.required(`${at}.type`, why);
    else errors.invalid(`${at}.type`, type, why);
  } else if (type === "" && !allowsIntOrString && !preservesUnknown)
    errors.required(`${at}.type`, needsType[level]);
  if (embedded && additionalProperties !== undefined)
    errors.forbidden(
      `${at}.additionalProperties`,
      "must not be used if x-kubernetes-embedded-resource is set",
    );
  if (level === "root" && type !== "" && type !== "object")
    errors.invalid(`${at}.type`, type, "must be object at the root");
  if (level === "root" || embedded) checkResource(properties, errors, at, level);
  if (embedded && !preservesUnknown && Object.keys(properties).length === 0)
    errors.required(
      `${at}.properties`,
      "must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields",
    );
}

/** A schema must not redefine apiVersion, kind or metadata. */
export const ONLY_NAMES_IN_METADATA =
  "must not specify anything other than name and generateName, but metadata is implicitly specified";

function checkResource(
  properties: Readonly<Record<string, JSONSchemaProps>>,
  errors: ErrorList,
  at: string,
  level: Level,
): void {
  for (const name of ["kind", "apiVersion"]) {
    const property = Object.hasOwn(properties, name) ? properties[name] : undefined;
    if (property && property.type !== "string")
      errors.invalid(`${at}.properties[${name}].type`, property.type ?? "", "must be string");
  }
  const metadata = Object.hasOwn(properties, "metadata") ? properties.metadata : undefined;
  if (!metadata) return;
  const path = `${at}.properties[metadata]`;
  if (metadata.type !== "object")
    errors.invalid(`${path}.type`, metadata.type ?? "", "must be object");
  const { type: _, default: __, properties: fields = {}, ...rest } = metadata;
  const onlyNames = Object.keys(fields).every((name) => name === "name" || name === "generateName");
  const hasOtherKeywords = Object.entries(rest).some(
    ([name, value]) =>
      name !== "example" &&
      name !== "externalDocs" &&
      value !== undefined &&
      value !== false &&
      value !== "",
  );
  if (level === "root" && (!onlyNames || hasOtherKeywords))
    errors.forbidden(path, ONLY_NAMES_IN_METADATA);
}

function checkValues(
  schema: JSONSchemaProps,
  errors: ErrorList,
  at: string,
  skipAnyOf = false,
  skipFirstAnyOf = false,
): void {
  if (!skipAnyOf)
    for (const [i, nested] of (schema.anyOf ?? []).entries())
      checkNested(nested, errors, `${at}.anyOf[${i}]`);
  for (const [i, nested] of (schema.allOf ?? []).entries())
    checkNested(nested, errors, `${at}.allOf[${i}]`, skipFirstAnyOf && i === 0);
  for (const [i, nested] of (schema.oneOf ?? []).entries())
    checkNested(nested, errors, `${at}.oneOf[${i}]`);
  if (schema.not) checkNested(schema.not, errors, `${at}.not`);
  if (!schema.pattern) return;
  try {
    compileRegex(schema.pattern);
  } catch (e) {
    if (!(e instanceof CelError)) throw e;
    errors.invalid(
      `${at}.pattern`,
      schema.pattern,
      `must be a valid regular expression, but isn't: ${e.message}`,
    );
  }
}

/**
 * Keywords that are forbidden inside allOf, anyOf, oneOf and not, with the wording of their errors.
 */
const forbiddenNestedKeywords = {
  type: "empty",
  additionalProperties: "undefined",
  default: "undefined",
  title: "empty",
  description: "empty",
  nullable: "false",
  "x-kubernetes-preserve-unknown-fields": "false",
  "x-kubernetes-embedded-resource": "false",
  "x-kubernetes-int-or-string": "false",
  "x-kubernetes-list-map-keys": "empty",
  "x-kubernetes-list-type": "undefined",
  "x-kubernetes-map-type": "undefined",
  "x-kubernetes-validations": "empty",
} as const;

function checkNested(
  schema: JSONSchemaProps,
  errors: ErrorList,
  at: string,
  skipAnyOf = false,
): void {
  checkValues(schema, errors, at, skipAnyOf);
  const items = itemsOf(schema);
  if (items) checkNested(items, errors, `${at}.items`);
  for (const [name, property] of Object.entries(schema.properties ?? {}))
    checkNested(property, errors, `${at}.properties[${name}]`);
  for (const [field, wanted] of Object.entries(forbiddenNestedKeywords)) {
    const value = schema[field as keyof typeof forbiddenNestedKeywords];
    const isSet =
      wanted === "undefined"
        ? value !== undefined && (value !== false || field === "default")
        : Array.isArray(value)
          ? value.length > 0
          : Boolean(value);
    if (isSet) errors.forbidden(`${at}.${field}`, `must be ${wanted} to be structural`);
  }
  if (schema.properties && Object.hasOwn(schema.properties, "metadata"))
    errors.forbidden(`${at}.properties[metadata]`, "must not be specified in a nested context");
}

/**
 * Checks that every field used inside allOf, anyOf, oneOf or not is also declared outside of them,
 * in `structure`.
 * @param structurePath the path of `structure`
 */
function checkComplete(
  schema: JSONSchemaProps,
  structure: JSONSchemaProps,
  errors: ErrorList,
  at: string,
  structurePath = at,
): void {
  if (schema.not) checkWithin(schema.not, structure, errors, `${at}.not`, structurePath);
  for (const name of ["allOf", "anyOf", "oneOf"] as const)
    for (const [i, nested] of (schema[name] ?? []).entries())
      checkWithin(nested, structure, errors, `${at}.${name}[${i}]`, structurePath);
}

function checkWithin(
  schema: JSONSchemaProps,
  structure: JSONSchemaProps | undefined,
  errors: ErrorList,
  at: string,
  structurePath: string,
): void {
  if (!structure) return errors.required(structurePath, `because it is defined in ${at}`);
  checkComplete(schema, structure, errors, at, structurePath);
  const items = itemsOf(schema);
  if (items)
    checkWithin(items, itemsOf(structure), errors, `${at}.items`, `${structurePath}.items`);
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    const known =
      structure.properties && Object.hasOwn(structure.properties, name)
        ? structure.properties[name]
        : undefined;
    checkWithin(
      property,
      known,
      errors,
      `${at}.properties[${name}]`,
      `${structurePath}.properties[${name}]`,
    );
  }
}
