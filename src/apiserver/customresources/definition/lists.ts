// Validates x-kubernetes-list-type, x-kubernetes-list-map-keys and x-kubernetes-map-type.
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { itemsOf } from "../../../api/structural/fields.ts";
import { ErrorList } from "../../../api/validation/errors.ts";

/** Set elements must be atomic. Returns the extension that violates this, if any. */
function notAtomic(
  items: JSONSchemaProps | undefined,
): "x-kubernetes-list-type" | "x-kubernetes-map-type" | undefined {
  if (items?.type === "array" && (items["x-kubernetes-list-type"] ?? "atomic") !== "atomic")
    return "x-kubernetes-list-type";
  return items?.type === "object" && items["x-kubernetes-map-type"] !== "atomic"
    ? "x-kubernetes-map-type"
    : undefined;
}

export const hasNonAtomicSetItems = (schema: JSONSchemaProps): boolean =>
  schema["x-kubernetes-list-type"] === "set" && notAtomic(itemsOf(schema)) !== undefined;

/** Elements must not be nullable, and map keys must always be present. */
function checkIdentity(schema: JSONSchemaProps, errors: ErrorList, at: string): void {
  const items = itemsOf(schema);
  const type = schema["x-kubernetes-list-type"];
  if (!items || (type !== "set" && type !== "map")) return;
  if (items.nullable)
    errors.forbidden(
      `${at}.items.nullable`,
      `cannot be nullable when x-kubernetes-list-type is ${type}`,
    );
  if (type === "set") return;
  for (const key of schema["x-kubernetes-list-map-keys"] ?? []) {
    const property =
      items.properties && Object.hasOwn(items.properties, key) ? items.properties[key] : undefined;
    if (!property) continue;
    const path = `${at}.items.properties[${key}]`;
    const why = "this property is in x-kubernetes-list-map-keys, so it";
    if (!items.required?.includes(key) && property.default === undefined)
      errors.required(`${path}.default`, `${why} must have a default or be a required property`);
    if (property.nullable) errors.forbidden(`${path}.nullable`, `${why} cannot be nullable`);
  }
}

export function hasInvalidListKeys(schema: JSONSchemaProps): boolean {
  const errors = new ErrorList();
  checkIdentity(schema, errors, "");
  return errors.list.length > 0;
}

export interface ListLeniency {
  readonly allowNonAtomicSets: boolean;
  readonly allowInvalidListKeys: boolean;
}

export function checkListTypes(
  schema: JSONSchemaProps,
  errors: ErrorList,
  at: string,
  lenient: ListLeniency,
): void {
  const { type = "" } = schema;
  const mapType = schema["x-kubernetes-map-type"];
  const listType = schema["x-kubernetes-list-type"];
  const keys = schema["x-kubernetes-list-map-keys"] ?? [];
  const requireType = (wanted: string, why: string) => {
    if (type === "") errors.required(`${at}.type`, why);
    else if (type !== wanted) errors.invalid(`${at}.type`, type, why);
  };
  if (mapType !== undefined) {
    requireType("object", "must be object if x-kubernetes-map-type is specified");
    if (mapType !== "atomic" && mapType !== "granular")
      errors.notSupported(`${at}.x-kubernetes-map-type`, mapType, ["atomic", "granular"]);
  }
  if (listType !== undefined) {
    requireType("array", "must be array if x-kubernetes-list-type is specified");
    const nonAtomicExtension =
      type === "array" && !lenient.allowNonAtomicSets && listType === "set"
        ? notAtomic(itemsOf(schema))
        : undefined;
    if (nonAtomicExtension)
      errors.invalid(
        `${at}.items.${nonAtomicExtension}`,
        itemsOf(schema)!["x-kubernetes-list-type"],
        "must be atomic as item of a list with x-kubernetes-list-type=set",
      );
    if (!["atomic", "set", "map"].includes(listType))
      errors.notSupported(`${at}.x-kubernetes-list-type`, listType, ["atomic", "set", "map"], true);
  }
  if (keys.length > 0 && listType !== "map") {
    const why = "must be map if x-kubernetes-list-map-keys is non-empty";
    if (listType === undefined) errors.required(`${at}.x-kubernetes-list-type`, why);
    else errors.invalid(`${at}.x-kubernetes-list-type`, listType, why);
  }
  if (listType === "map") checkMap(schema, keys, errors, at);
  if (!lenient.allowInvalidListKeys) checkIdentity(schema, errors, at);
}

function checkMap(
  schema: JSONSchemaProps,
  keys: readonly string[],
  errors: ErrorList,
  at: string,
): void {
  if (keys.length === 0)
    errors.required(
      `${at}.x-kubernetes-list-map-keys`,
      "must not be empty if x-kubernetes-list-type is map",
    );
  if (schema.items === undefined)
    return errors.required(`${at}.items`, "must have a schema if x-kubernetes-list-type is map");
  const items = itemsOf(schema);
  if (!items)
    return errors.invalid(
      `${at}.items`,
      schema.items,
      "must only have a single schema if x-kubernetes-list-type is map",
    );
  const parent = "if parent array's x-kubernetes-list-type is map";
  if (items.type !== "object")
    return errors.invalid(`${at}.items.type`, items.type ?? "", `must be object ${parent}`);
  for (const [i, key] of keys.entries()) {
    const property =
      items.properties && Object.hasOwn(items.properties, key) ? items.properties[key] : undefined;
    if (!property)
      errors.invalid(
        `${at}.x-kubernetes-list-map-keys`,
        keys,
        "entries must all be names of item properties",
      );
    else if (property.type === "array" || property.type === "object")
      errors.invalid(
        `${at}.items.properties[${key}].type`,
        items.type,
        `must be a scalar type ${parent}`,
      );
    if (keys.indexOf(key) < i)
      errors.invalid(
        `${at}.x-kubernetes-list-map-keys`,
        keys,
        "must not contain duplicate entries",
      );
  }
}
