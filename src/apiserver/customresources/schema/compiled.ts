// Compiles a schema to closures, as a fast path for valid values.
// The closures build no paths or messages. Errors come from check.ts, lists.ts and embedded.ts,
// which also handle schemas with rare keywords.

import { compileRegex } from "../../../api/cel/library/regex.ts";
import { runeCount } from "../../../api/cel/model/values.ts";
import { isObject } from "../../../api/equal.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { hasKnownMember, leaveSlice, PartMemo } from "../../../api/known-parts.ts";
import { checkSchema } from "../../../api/structural/check.ts";
import { itemsOf, type Json } from "../../../api/structural/fields.ts";
import { enforcedFormat, hasFormat, isInRange, isInt64 } from "../../../api/structural/formats.ts";
import { checkLists, identityOf } from "../../../api/structural/lists.ts";
import { Errors } from "../../../api/validation/errors.ts";
import { stringifyJson } from "../../../platform/bigint-json.ts";
import { checkEmbedded } from "./embedded.ts";

type Accepts = (value: Json) => boolean;

type Compile = (schema: JSONSchemaProps, gates: FeatureGates) => Accepts;

const compiled = new WeakMap<JSONSchemaProps, { gates: FeatureGates; accepts: Accepts }>();

/**
 * Returns true only if checkSchema, checkLists and checkEmbedded would find no error. If it returns
 * false, the value may still be valid, and the caller must run those checks. The compiled schema is
 * cached, so the schema must not change afterwards.
 */
export function passesFastValidation(
  value: Json,
  schema: JSONSchemaProps,
  gates: FeatureGates,
): boolean {
  if (compiled.get(schema)?.gates !== gates)
    compiled.set(schema, { gates, accepts: compileSchema(schema, gates) });
  return compiled.get(schema)!.accepts(value);
}

/** By the closure that accepted them, which stands for a schema and gates. */
const acceptedParts = new PartMemo();

/**
 * Each subschema is compiled on first use, because schemas are large and objects use little of
 * them.
 */
const compileSchema: Compile = (schema, gates) => {
  let acceptsValue: Accepts | undefined;
  return (value) => {
    acceptsValue ??= compilerOf(schema)(schema, gates);
    if (value === null) return acceptsValue(value) || interpreted(schema, gates)(value);
    return (
      acceptedParts.get(value, acceptsValue) ??
      (acceptsValue(value) && acceptedParts.set(value, acceptsValue, true))
    );
  };
};

/** The keywords that the closures check or can safely ignore. */
const knownKeywords: ReadonlySet<string> = new Set([
  ...["type", "format", "nullable", "default", "description", "title", "example", "externalDocs"],
  ...["enum", "pattern", "minLength", "maxLength", "minimum", "maximum"],
  ...["items", "minItems", "maxItems", "properties", "additionalProperties", "required"],
  ...["list-type", "list-map-keys", "map-type", "preserve-unknown-fields", "validations"].map(
    (name) => `x-kubernetes-${name}`,
  ),
]);

function compilerOf(schema: JSONSchemaProps): Compile {
  const isKnown =
    schema.additionalProperties !== false &&
    Object.keys(schema).every((key) => knownKeywords.has(key)) &&
    (!schema.enum || schema.type === "string");
  return (isKnown && compilers.get(schema.type)) || interpreted;
}

const interpreted: Compile = (schema, gates) => (value) => {
  if (hasKnownMember(value)) leaveSlice();
  const errors = new Errors(gates);
  checkSchema(value, schema, errors);
  checkEmbedded(value, schema, errors, "");
  checkLists(value, schema, errors);
  return errors.list.length === 0;
};

const compileString: Compile = (schema, gates) => {
  const { enum: allowed, pattern, minLength = 0, maxLength = Infinity } = schema;
  const format = enforcedFormat(schema, gates);
  const hasLength = (length: number) => length >= minLength && length <= maxLength;
  const isBounded = minLength > 0 || maxLength < Infinity;
  return (value) =>
    typeof value === "string" &&
    (!isBounded || hasLength(runeCount(value))) &&
    (!allowed || allowed.includes(value)) &&
    (!pattern || compileRegex(pattern).matcher(value).find()) &&
    (!format || hasFormat(value, format));
};

const compileNumber: Compile = (schema, gates) => {
  const { type, minimum, maximum } = schema;
  const format = enforcedFormat(schema, gates);
  const fitsFormat = (n: number | undefined) =>
    !format || n === undefined || isInRange(n, type, format);
  if (!fitsFormat(minimum) || !fitsFormat(maximum)) return interpreted(schema, gates);
  return (value) =>
    typeof value === "number" &&
    (type === "number" || isInt64(value)) &&
    value >= (minimum ?? -Infinity) &&
    value <= (maximum ?? Infinity) &&
    fitsFormat(value);
};

const compileArray: Compile = (schema, gates) => {
  const {
    minItems = 0,
    maxItems = Infinity,
    "x-kubernetes-list-type": type,
    "x-kubernetes-list-map-keys": keys = [],
  } = schema;
  const items = itemsOf(schema);
  if (!items) return interpreted(schema, gates);
  const acceptsItem = compileSchema(items, gates);
  const identity = (item: Json) =>
    type === "map"
      ? stringifyJson(keys.map((key) => isObject(item) && (item[key] ?? null)))
      : identityOf(item);
  const isUnique = (all: Json[]) =>
    all.length < 2 || new Set(all.map(identity)).size === all.length;
  return (value) =>
    Array.isArray(value) &&
    value.length >= minItems &&
    value.length <= maxItems &&
    value.every(acceptsItem) &&
    (type !== "map" || value.every(isObject)) &&
    ((type !== "set" && type !== "map") || isUnique(value));
};

const compileObject: Compile = (schema, gates) => {
  const { properties = {}, additionalProperties, required = [] } = schema;
  const named = new Map(
    Object.entries(properties).map(([name, property]) => [name, compileSchema(property, gates)]),
  );
  const acceptsAdditional =
    typeof additionalProperties === "object"
      ? compileSchema(additionalProperties, gates)
      : undefined;
  return (value) => {
    if (!isObject(value)) return false;
    for (const name of required) if (!Object.hasOwn(value, name)) return false;
    for (const name in value)
      if ((named.get(name) ?? acceptsAdditional)?.(value[name]!) === false) return false;
    return true;
  };
};

const compilers = new Map<string | undefined, Compile>([
  ["string", compileString],
  ["integer", compileNumber],
  ["number", compileNumber],
  ["boolean", () => (value) => typeof value === "boolean"],
  ["array", compileArray],
  ["object", compileObject],
]);
