// Applies the result of a mutation expression to an object. No I/O.
import { merge } from "../../../api/apply/merge.ts";
import { listElementKey, mergeTypeOf } from "../../../api/apply/types.ts";
import {
  isMap,
  List,
  MutableMap,
  runtimeType,
  Uint,
  type Value,
} from "../../../api/cel/model/values.ts";
import { fitsInt64, untypedInteger } from "../../../api/codec/exact.ts";
import { DecodeError, decodeJson } from "../../../api/codec/json.ts";
import { isObject } from "../../../api/equal.ts";
import type { Kind } from "../../../api/kinds/model/kind.ts";
import type { MergeType } from "../../../api/merge-type.ts";
import { PatchError } from "../../../api/patch/errors.ts";
import { applyJsonPatch } from "../../../api/patch/json.ts";
import { internalError } from "../../../api/status.ts";
import { Buffer } from "../../../platform/buffer.ts";

/** A failed mutation. It denies the request, unless failurePolicy is Ignore. */
export class MutationError extends Error {
  override name = "MutationError";
}

/** @param typeName the required CEL type name, such as "Object.spec"; undefined allows any */
function toJson(value: Value, typeName?: string): unknown {
  if (typeof value === "bigint" || value instanceof Uint) {
    const integer = value instanceof Uint ? value.value : value;
    if (!fitsInt64(integer)) throw new MutationError(`the number ${integer} is too large`);
    return untypedInteger(integer);
  }
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  if (value instanceof List) return value.items.map((item) => toJson(item, typeName));
  if (!isMap(value))
    throw new MutationError(
      `a value of the type ${runtimeType(value).name} could not marshal to JSON`,
    );
  const actualType = value instanceof MutableMap ? value.typeName : undefined;
  if (actualType !== undefined && typeName !== undefined && actualType !== typeName)
    throw new MutationError(
      `type mismatch: unexpected type name "${actualType}", expected "${typeName}", which matches field name path from root Object type`,
    );
  return Object.fromEntries(
    value.keys().map((key) => {
      if (typeof key !== "string")
        throw new MutationError(`a map's key is of the type ${runtimeType(key).name}, not string`);
      return [
        key,
        toJson(
          value.get(key) ?? null,
          actualType === undefined
            ? typeName
            : actualType === "JSONPatch"
              ? undefined
              : `${actualType}.${key}`,
        ),
      ];
    }),
  );
}

/** The paths of atomic lists and maps. Applying one would drop its existing entries. */
function atomicsIn(type: MergeType | undefined, value: unknown, path: string): string[] {
  if (typeof value !== "object" || value === null) return [];
  if (type?.kind === "leaf") return [path];
  if (type?.kind === "struct" && isObject(value))
    return Object.entries(value).flatMap(([key, v]) =>
      atomicsIn(type.field(key), v, `${path}.${key}`),
    );
  if (type?.kind !== "list" || !Array.isArray(value)) return [];
  return value.flatMap((item, i) => {
    if (listElementKey(type, item) === undefined)
      throw conversionError(
        `${path}: element ${i}: associative list with keys has an element that omits key field "${type.keys[0]}" (and doesn't have default value)`,
      );
    return atomicsIn(type.element, item, `${path}[${i}]`);
  });
}

const conversionError = (why: string) =>
  new MutationError(`error applying patch: failed to convert patch object to typed object: ${why}`);

/**
 * Lists the fields of a value that the kind's schema lacks. Throws a DecodeError for a field of the
 * wrong type.
 */
const unknownIn = ({ schema }: Kind, value: unknown) => decodeJson(schema, value).unknownFields;

/** Merges an Object{…} into an object, as server-side apply does. */
export function mergeApplyConfiguration(kind: Kind, object: object, value: Value): unknown {
  const config = toJson(value, "Object");
  // Upstream looks for the schema in the OpenAPI document of the kind's group and version, and that
  // of autoscaling/v1 has no Scale.
  if (kind.group === "autoscaling" && kind.kind === "Scale")
    throw conversionError("no corresponding type for autoscaling/v1, Kind=Scale");
  try {
    const [unknown] = unknownIn(kind, config);
    if (unknown)
      throw conversionError(`.${/"(.*)"/.exec(unknown)?.[1]}: field not declared in schema`);
  } catch (error) {
    throw error instanceof DecodeError ? conversionError(error.message) : error;
  }
  const type = mergeTypeOf(kind.schema);
  const atomics = atomicsIn(type, config, "");
  if (atomics.length > 0)
    throw new MutationError(
      `error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: ${atomics.join(", ")}`,
    );
  return merge(type, object, config);
}

/** Applies a list of JSONPatch{…} values. If a test operation fails, the object is unchanged. */
export function applyJsonPatchMutation(kind: Kind, object: object, value: Value): unknown {
  const operations = (toJson(value) as object[]).map((operation) => ({
    op: "",
    path: "",
    ...operation,
  }));
  try {
    const next = applyJsonPatch(object, operations);
    // Unknown fields of custom resources are pruned instead.
    const unknown = kind.schema.customShape ? [] : unknownIn(kind, next);
    if (unknown.length > 0) throw internalError(`strict decoding error: ${unknown.join(", ")}`);
    return next;
  } catch (error) {
    if (error instanceof DecodeError) throw internalError(error.message);
    if (!(error instanceof PatchError)) throw error;
    if (error.message.endsWith("test failed")) return object;
    throw new MutationError(`JSON Patch: ${error.message}`);
  }
}
