// Pruning and defaulting of custom resources.
import { copy, isObject } from "../equal.ts";
import type { JSONSchemaProps } from "../gen/apiextensions/v1.ts";
import { PartMemo } from "../known-parts.ts";
import { jsonSize, MAX_EXPANSION_BYTES, MAX_STRICT_ERRORS } from "../limits.ts";
import { entityTooLarge } from "../status.ts";

export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };

/** These fields of a resource are never pruned. */
const metaFields: ReadonlySet<string> = new Set(["apiVersion", "kind", "metadata"]);

/** The schema of a field, if it has one. */
export function fieldSchemaOf(
  schema: JSONSchemaProps | undefined,
  name: string,
): JSONSchemaProps | undefined {
  const { properties, additionalProperties } = schema ?? {};
  if (properties && Object.hasOwn(properties, name)) return properties[name];
  return typeof additionalProperties === "object" ? additionalProperties : undefined;
}

export const itemsOf = (schema: JSONSchemaProps | undefined): JSONSchemaProps | undefined =>
  Array.isArray(schema?.items) ? undefined : schema?.items;

/** Parts that pruning, dropping nulls and defaulting leave as they are, under their schema. */
const normalized = new PartMemo();

const child = (path: string, name: string) => (path === "" ? name : `${path}.${name}`);

/** Removes unknown fields, and returns their paths in order. */
export function prune(object: Json, schema: JSONSchemaProps | undefined): string[] {
  const removed: string[] = [];
  pruneValue(object, { ...schema, "x-kubernetes-embedded-resource": true }, "", removed);
  return removed.sort();
}

/**
 * Prunes an object for storage, without mutating it. The result of a server-side apply keeps
 * unknown fields and nulls until then.
 */
export function prunedForStorage<T extends object>(
  object: T,
  schema: JSONSchemaProps | undefined,
): T {
  if (!schema || isNormalized(object as Json, schema)) return object;
  const pruned = copy<unknown>(object);
  prune(pruned as Json, schema);
  dropNulls(pruned as Json, schema);
  return pruned as T;
}

/** @param isInPreservingList whether an enclosing list preserves unknown fields */
function pruneValue(
  value: Json,
  schema: JSONSchemaProps | undefined,
  path: string,
  removed: string[],
  isInPreservingList = false,
): void {
  const preservesUnknown =
    isInPreservingList || schema?.["x-kubernetes-preserve-unknown-fields"] === true;
  if ((preservesUnknown && !schema) || normalized.get(value, schema)) return;
  if (Array.isArray(value))
    for (const [i, item] of value.entries())
      pruneValue(item, itemsOf(schema), `${path}[${i}]`, removed, preservesUnknown);
  if (!isObject(value)) return;
  for (const name in value) {
    if (schema?.["x-kubernetes-embedded-resource"] && metaFields.has(name)) continue;
    const fieldSchema = fieldSchemaOf(schema, name);
    const at = child(path, name);
    if (fieldSchema || schema?.additionalProperties !== undefined)
      pruneValue(value[name]!, fieldSchema, at, removed);
    else if (!preservesUnknown) {
      delete value[name];
      if (removed.length < MAX_STRICT_ERRORS) removed.push(at);
    }
  }
}

const isUnwantedNull = (value: Json | undefined, schema: JSONSchemaProps | undefined): boolean =>
  value === null && schema !== undefined && schema.nullable !== true;

/** Removes nulls from fields that are neither nullable nor defaulted. */
export function dropNulls(value: Json, schema: JSONSchemaProps | undefined): void {
  if (!schema || normalized.get(value, schema)) return;
  if (Array.isArray(value)) for (const item of value) dropNulls(item, itemsOf(schema));
  else if (isObject(value))
    for (const name in value) {
      const field = value[name]!;
      const fieldSchema = fieldSchemaOf(schema, name);
      if (isUnwantedNull(field, fieldSchema) && fieldSchema!.default === undefined)
        delete value[name];
      else dropNulls(field, fieldSchema);
    }
}

/**
 * Applies the schema's defaults recursively, also inside defaulted values.
 * @param isRequest if true, throws 413 when the defaults exceed MAX_EXPANSION_BYTES. Stored objects
 *   have no limit, to stay readable.
 */
export function fillDefaults(
  value: Json,
  schema: JSONSchemaProps | undefined,
  isRequest = false,
): void {
  let added = 0;
  fill(value, schema, ({ default: given }) => {
    if (isRequest) added += jsonSize(given, MAX_EXPANSION_BYTES);
    if (added > MAX_EXPANSION_BYTES)
      throw entityTooLarge(
        `the defaults of the schema may add at most ${MAX_EXPANSION_BYTES} bytes`,
      );
    return copy(given) as Json;
  });
}

function fill(
  value: Json,
  schema: JSONSchemaProps | undefined,
  defaultOf: (schema: JSONSchemaProps) => Json,
): void {
  if (!schema || normalized.get(value, schema)) return;
  if (Array.isArray(value)) {
    const items = itemsOf(schema);
    value.forEach((item, i) => {
      if (isUnwantedNull(item, items) && items!.default !== undefined) value[i] = defaultOf(items!);
      fill(value[i]!, items, defaultOf);
    });
    return;
  }
  if (!isObject(value)) return;
  for (const name in schema.properties) {
    const property = schema.properties[name]!;
    if (property.default === undefined) continue;
    if (!Object.hasOwn(value, name) || isUnwantedNull(value[name], property))
      value[name] = defaultOf(property);
  }
  for (const name of Object.keys(value)) {
    const fieldSchema = fieldSchemaOf(schema, name);
    if (isUnwantedNull(value[name], fieldSchema) && fieldSchema!.default !== undefined)
      value[name] = defaultOf(fieldSchema!);
    fill(value[name]!, fieldSchema, defaultOf);
  }
}

/**
 * True only if pruning, dropping nulls and defaulting would all leave an object as it is. Copies
 * nothing.
 */
export const isNormalized = (object: Json, schema: JSONSchemaProps): boolean =>
  isValueNormalized(object, schema, false, true);

/** Like `isNormalized`, for a value inside of an object. */
export const isPartNormalized = (value: Json, schema: JSONSchemaProps | undefined): boolean =>
  isValueNormalized(value, schema, false);

function isValueNormalized(
  value: Json,
  schema: JSONSchemaProps | undefined,
  isInPreservingList: boolean,
  isResource = false,
): boolean {
  if (typeof value !== "object" || value === null) return !isUnwantedNull(value, schema);
  if (isInPreservingList || isResource)
    return areMembersNormalized(value, schema, isInPreservingList, isResource);
  return (
    normalized.get(value, schema) ??
    (areMembersNormalized(value, schema, false, false) && normalized.set(value, schema, true))
  );
}

function areMembersNormalized(
  value: Extract<Json, object>,
  schema: JSONSchemaProps | undefined,
  isInPreservingList: boolean,
  isResource: boolean,
): boolean {
  const preservesUnknown =
    isInPreservingList || schema?.["x-kubernetes-preserve-unknown-fields"] === true;
  if (preservesUnknown && !schema) return true;
  if (Array.isArray(value))
    return value.every((item) => isValueNormalized(item, itemsOf(schema), preservesUnknown));
  const properties = schema?.properties;
  for (const name in properties)
    if (properties[name]!.default !== undefined && !Object.hasOwn(value, name)) return false;
  const hasMeta = isResource || schema?.["x-kubernetes-embedded-resource"] === true;
  for (const name in value) {
    const fieldSchema = fieldSchemaOf(schema, name);
    const isMeta = hasMeta && metaFields.has(name);
    if (fieldSchema || isMeta || schema?.additionalProperties !== undefined) {
      if (!isValueNormalized(value[name]!, fieldSchema, isMeta)) return false;
    } else if (!preservesUnknown) return false;
  }
  return true;
}
