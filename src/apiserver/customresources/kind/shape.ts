// Derives the MessageSchema for decoding, apply and OpenAPI from the schema of a CRD version.

import { mergeTypeOf } from "../../../api/apply/types.ts";
import { DecodeError, decodeJson, rejectNonFinite } from "../../../api/codec/json.ts";
import type { Decoded, DecodeOptions } from "../../../api/decoded.ts";
import { isComposite, isObject, setKey } from "../../../api/equal.ts";
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { isKnownPart, leaveSlice, PartMemo } from "../../../api/known-parts.ts";
import { MAX_STRICT_ERRORS, truncated } from "../../../api/limits.ts";
import { type MergeType, type Scalar, type StructType, untyped } from "../../../api/merge-type.ts";
import { type FieldSchema, MessageSchema, messageSchema } from "../../../api/schema.ts";
import { MAX_CAUSE_LENGTH } from "../../../api/status.ts";
import {
  dropNulls,
  fieldSchemaOf,
  isPartNormalized,
  itemsOf,
  type Json,
  prune,
} from "../../../api/structural/fields.ts";
import { stringifyJson } from "../../../platform/bigint-json.ts";
import { someSchema } from "../definition/walk.ts";
import { buildOpenApiSchema } from "./document.ts";

type Object = { [name: string]: Json };

export const objectMeta = messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta");
const metadata: FieldSchema = { json: "metadata", number: 1, message: objectMeta, omitEmpty: true };

/**
 * @param name the fully qualified name in reverse-DNS form, such as "com.example.v1.Widget"
 * @param schema undefined if the CRD preserves all unknown fields
 * @param selectable the field paths that can be used in field selectors
 */
export function buildMessageSchema(
  name: string,
  schema: JSONSchemaProps | undefined,
  selectable: readonly string[] = [],
  getPublishedSchema: () => JSONSchemaProps | undefined = () => schema,
): MessageSchema {
  // The schema is built on first use, because a cluster has many CRDs and uses few at a time.
  return new MessageSchema(name, () => ({
    kind: true,
    fields: [metadata],
    customShape: {
      decode: (value: unknown, options: DecodeOptions) => decode(value as Object, schema, options),
      mergeType: structOf(schema ?? { "x-kubernetes-preserve-unknown-fields": true }, true),
      openApiSchema: (dialect: 2 | 3) =>
        buildOpenApiSchema(getPublishedSchema(), dialect, selectable),
    },
  }));
}

const embedding = new WeakMap<JSONSchemaProps, boolean>();

/** Whether a schema has an embedded resource somewhere. */
export const embedsResources = (schema: JSONSchemaProps | undefined): schema is JSONSchemaProps =>
  schema !== undefined &&
  embedding.getOrInsertComputed(schema, () =>
    someSchema(schema, (part) => part["x-kubernetes-embedded-resource"] === true),
  );

/** The schema of an unknown field that is preserved. */
const preserved: JSONSchemaProps = { "x-kubernetes-preserve-unknown-fields": true };

/**
 * A copy that decoding and defaulting may change. It shares the known parts that they would leave
 * as they are.
 */
function copyToDecode(value: Json, schema: JSONSchemaProps | undefined, isRoot = false): Json {
  if (!isComposite(value)) return value;
  if (!isRoot && isKnownPart(value)) {
    if (!embedsResources(schema) && isPartNormalized(value, schema)) return value;
    leaveSlice();
  }
  const keepsUnknown =
    schema?.["x-kubernetes-preserve-unknown-fields"] && schema.additionalProperties === undefined;
  const unknown = keepsUnknown ? preserved : undefined;
  if (Array.isArray(value))
    return value.map((item) => copyToDecode(item, itemsOf(schema) ?? unknown));
  const object: Object = {};
  for (const name in value) {
    const member = value[name]!;
    // Decoding replaces the metadata with a copy.
    const isMetadata = isRoot && name === "metadata";
    setKey(
      object,
      name,
      isMetadata ? member : copyToDecode(member, fieldSchemaOf(schema, name) ?? unknown),
    );
  }
  return object;
}

function decode(
  value: Object,
  schema: JSONSchemaProps | undefined,
  { duplicates = [], skipPruning }: DecodeOptions,
): Decoded {
  const object = copyToDecode(value, schema ?? preserved, true) as Object;
  rejectUnsafeIntegers(object, schema);
  const unknownFields = [...decodeMeta(object, "")];
  if (schema) {
    if (!skipPruning) {
      unknownFields.push(...prune(object, schema).map(unknownField));
      dropNulls(object, schema);
    }
    unknownFields.push(...decodeEmbedded(object, schema, "").slice(0, MAX_STRICT_ERRORS));
  }
  return { object, unknownFields, duplicates: duplicates.map((p) => `duplicate field "${p}"`) };
}

const MAX_EXACT_INTEGER = Number.MAX_SAFE_INTEGER;
const INT64_LIMIT = 2 ** 63;

/** Whether an integer has already lost precision. Throws a DecodeError for NaN and infinities. */
function isUnsafeInteger(value: number, schema: JSONSchemaProps | undefined): boolean {
  rejectNonFinite(value);
  const size = Math.abs(value);
  return size > MAX_EXACT_INTEGER && size < INT64_LIMIT && schema?.type !== "number";
}

const hasSafeIntegers = new PartMemo();

/** The path to the first unsafe integer, from the innermost step outwards. */
function findUnsafeInteger(
  value: Json | undefined,
  schema: JSONSchemaProps | undefined,
): string[] | undefined {
  if (typeof value === "number") return isUnsafeInteger(value, schema) ? [] : undefined;
  if (!isComposite(value) || hasSafeIntegers.get(value, schema)) return undefined;
  const isList = Array.isArray(value);
  for (const key in value) {
    const member = (value as Object)[key];
    if (typeof member === "string") continue;
    const path = findUnsafeInteger(member, isList ? itemsOf(schema) : fieldSchemaOf(schema, key));
    if (!path) continue;
    path.push(isList ? `[${key}]` : `.${key}`);
    return path;
  }
  hasSafeIntegers.set(value, schema, true);
  return undefined;
}

function rejectUnsafeIntegers(object: Json, schema: JSONSchemaProps | undefined): void {
  const field = findUnsafeInteger(object, schema)?.reverse().join("").slice(1);
  if (field !== undefined)
    throw new DecodeError(
      `number in field ${field} exceeds ${MAX_EXACT_INTEGER} and cannot be stored exactly; use a string`,
    );
}

const unknownField = (path: string) => `unknown field "${path}"`;

/**
 * Decodes an object's metadata as ObjectMeta, and returns its unknown fields. Throws a DecodeError.
 */
function decodeMeta(object: Object, at: string): string[] {
  if (!Object.hasOwn(object, "metadata")) return [];
  const { object: decoded, unknownFields } = decodeJson(objectMeta, object.metadata ?? {});
  object.metadata = decoded as Json;
  return unknownFields.map((text) => text.replace('"', () => `"${at}metadata.`));
}

function undecodable(path: string, value: Json | undefined, detail: string): DecodeError {
  const text = truncated(stringifyJson(value), MAX_CAUSE_LENGTH);
  return new DecodeError(`${path}: Invalid value: ${text}: ${detail}`);
}

/** Like `decodeMeta`, and checks the types of apiVersion and kind. Errors name the field's path. */
function decodeResource(value: Object, at: string): string[] {
  for (const name of ["apiVersion", "kind"])
    if (value[name] !== undefined && typeof value[name] !== "string")
      throw undecodable(at + name, value[name], "must be a string");
  try {
    return decodeMeta(value, at);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw undecodable(`${at}metadata`, value.metadata, error.message);
  }
}

function decodeEmbedded(value: Json, schema: JSONSchemaProps | undefined, at: string): string[] {
  if (!embedsResources(schema)) return [];
  if (Array.isArray(value))
    return value.flatMap((item, i) => decodeEmbedded(item, itemsOf(schema), `${at}[${i}]`));
  if (!isObject(value)) return [];
  const own = schema["x-kubernetes-embedded-resource"] ? decodeResource(value, at && `${at}.`) : [];
  const pathOf = (name: string): string =>
    schema.additionalProperties ? `${at}[${name}]` : at === "" ? name : `${at}.${name}`;
  const below = Object.entries(value).flatMap(([name, field]) =>
    decodeEmbedded(field, fieldSchemaOf(schema, name), pathOf(name)),
  );
  return [...own, ...below];
}

const leaf = { kind: "leaf" } as const;

const scalars: Readonly<Record<string, Scalar>> = {
  string: "string",
  integer: "numeric",
  number: "numeric",
  boolean: "boolean",
};

/**
 * Derives the merge type of an object for server-side apply.
 * @param parentPreservesUnknown whether an enclosing schema preserves unknown fields. Apply then
 *   accepts them here, and they are pruned later.
 */
function structOf(
  schema: JSONSchemaProps,
  isResource: boolean,
  parentPreservesUnknown = false,
): StructType {
  const fields = new Map<string, MergeType | undefined>();
  if (isResource)
    fields.set("apiVersion", leaf).set("kind", leaf).set("metadata", mergeTypeOf(objectMeta));
  const preservesUnknown =
    parentPreservesUnknown || schema["x-kubernetes-preserve-unknown-fields"] === true;
  const unknown = preservesUnknown || !(schema.properties || isResource) ? untyped : undefined;
  return {
    kind: "struct",
    isUndeclared: (name) => !fields.has(name) && !Object.hasOwn(schema.properties ?? {}, name),
    field(name) {
      if (!fields.has(name)) {
        const known =
          schema.properties && Object.hasOwn(schema.properties, name)
            ? schema.properties[name]
            : undefined;
        // Do not cache unknown field names, or clients could grow the cache without bound.
        if (!known) return unknown;
        fields.set(name, typeOf(known, preservesUnknown));
      }
      return fields.get(name);
    },
  };
}

function typeOf(schema: JSONSchemaProps, parentPreservesUnknown: boolean): MergeType {
  const { type, additionalProperties } = schema;
  const preservesUnknown =
    parentPreservesUnknown || schema["x-kubernetes-preserve-unknown-fields"] === true;
  if (schema["x-kubernetes-int-or-string"]) return leaf;
  if (type === "array") return listOf(schema, preservesUnknown);
  if (type === "string" && schema.format && schema.format !== "byte")
    return { kind: "leaf", scalar: "any scalar" };
  if (type !== "object") return type ? { kind: "leaf", scalar: scalars[type] } : untyped;
  const underlying: MergeType = additionalProperties
    ? {
        kind: "map",
        element:
          typeof additionalProperties === "object"
            ? typeOf(additionalProperties, preservesUnknown)
            : untyped,
      }
    : structOf(schema, schema["x-kubernetes-embedded-resource"] === true, preservesUnknown);
  return schema["x-kubernetes-map-type"] === "atomic" ? { kind: "leaf", underlying } : underlying;
}

function listOf(schema: JSONSchemaProps, preservesUnknown: boolean): MergeType {
  const items = itemsOf(schema);
  const element = items ? typeOf(items, preservesUnknown) : untyped;
  if (schema["x-kubernetes-list-type"] === "set") return { kind: "set", element };
  if (schema["x-kubernetes-list-type"] !== "map" || !items) return { kind: "leaf", element };
  const keys = [...(schema["x-kubernetes-list-map-keys"] ?? [])].sort();
  const defaults = Object.fromEntries(
    keys.flatMap((key) => {
      const { default: value } = items.properties?.[key] ?? {};
      return value === undefined ? [] : [[key, value]];
    }),
  );
  return { kind: "list", keys, defaults, element };
}
