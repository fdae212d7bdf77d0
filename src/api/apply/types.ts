// Derives structured-merge-diff's types from the schema table.

import { stringifyJson } from "../../platform/bigint-json.ts";
import { goJson } from "../codec/go-json.ts";
import { memo } from "../memo.ts";
import {
  type LeafType,
  type ListType,
  type MergeType,
  type SetType,
  type StructType,
  untyped,
} from "../merge-type.ts";
import type { FieldSchema, MessageSchema } from "../schema.ts";

const leaf: LeafType = { kind: "leaf" };

class Struct implements StructType {
  readonly kind = "struct";
  readonly #schema: MessageSchema;
  readonly #fields = new Map<string, MergeType>();
  constructor(schema: MessageSchema) {
    this.#schema = schema;
    if (schema.isKind) this.#fields.set("apiVersion", leaf).set("kind", leaf);
  }
  field(name: string): MergeType | undefined {
    let type = this.#fields.get(name);
    if (type !== undefined) return type;
    const f = this.#schema.byJsonName.get(name);
    // Unknown names are not cached: clients choose them.
    if (!f) return undefined;
    type = fieldType(f);
    this.#fields.set(name, type);
    return type;
  }
}

const structs = new WeakMap<MessageSchema, Struct>();

function structOf(schema: MessageSchema): Struct {
  let s = structs.get(schema);
  if (!s) {
    s = new Struct(schema);
    structs.set(schema, s);
  }
  return s;
}

/** The type of one value: of the field itself, or of an element of a list or map. */
function valueType(f: FieldSchema): MergeType {
  if (f.any) return untyped;
  if (f.message === undefined)
    return {
      kind: "leaf",
      scalar:
        f.type === "bool"
          ? "boolean"
          : f.type === "string" || f.type === "bytes"
            ? "string"
            : "numeric",
    };
  const { json } = f.message;
  if (json === "OBJECT") return structOf(f.message);
  return json.startsWith("SCHEMA_OR") ? untyped : leaf;
}

/** As in OpenAPI, a field that Go always writes has its zero value as its default. */
function keyDefault(f: FieldSchema | undefined): unknown {
  if (f?.default !== undefined || !f?.type || f.pointer || f.omitEmpty) return f?.default;
  return f.type === "string" ? "" : 0;
}

const atomicOf = (underlying: MergeType): LeafType => ({ kind: "leaf", underlying });

function fieldType(f: FieldSchema): MergeType {
  const element = valueType(f);
  if (f.list) {
    const merges = f.listType === undefined && f.patchStrategy?.includes("merge");
    if (f.listType === "map" || (merges && f.patchMergeKey !== undefined)) {
      const keys = [...(f.listMapKeys ?? [f.patchMergeKey!])].sort();
      const fields = f.message!.byJsonName;
      const defaults = Object.fromEntries(keys.map((key) => [key, keyDefault(fields.get(key))]));
      // Each atomic element is owned as a whole.
      return {
        kind: "list",
        keys,
        defaults,
        element: f.message!.structType === "atomic" ? atomicOf(element) : element,
      };
    }
    return { kind: f.listType === "set" || merges ? "set" : "leaf", element };
  }
  if (f.map)
    return f.mapType === "atomic" ? atomicOf({ kind: "map", element }) : { kind: "map", element };
  if (element.kind === "struct") {
    const atomic = f.structType ?? f.mapType ?? f.message!.structType;
    return atomic === "atomic" ? atomicOf(element) : element;
  }
  return element;
}

/** The merge type of a message. */
export const mergeTypeOf = (schema: MessageSchema): StructType =>
  schema.customShape?.mergeType ?? structOf(schema);

type Json = Record<string, unknown>;

/** Memoized, because the names of containers, ports and variables repeat in every pod. */
export const quoteJson = memo((text) => JSON.stringify(text));

/** Path elements are compared as text, so they are spelled as upstream spells them. */
const keyText = memo((text) => goJson(text));

/**
 * Most lists are keyed by name. A cached string is hashed only once, however many maps it is looked
 * up in.
 */
const nameKey = memo((name) => `k:{"name":${goJson(name)}}`);

/** The path element that identifies a list element; undefined if it lacks all keys. */
export function listElementKey(type: ListType | SetType, element: unknown): string | undefined {
  if (type.kind === "set") return `v:${goJson(element)}`;
  if (typeof element !== "object" || element === null) return undefined;
  const { name } = element as Json;
  if (typeof name === "string" && type.keys.length === 1 && type.keys[0] === "name")
    return nameKey(name);
  let text = "";
  for (const k of type.keys) {
    // An explicit null is a key like any other value, and is not defaulted.
    const { [k]: value = type.defaults[k] } = element as Json;
    if (value === undefined) continue;
    text += `${text === "" ? "" : ","}${quoteJson(k)}:${typeof value === "string" ? keyText(value) : stringifyJson(value)}`;
  }
  return text === "" ? undefined : `k:{${text}}`;
}

/**
 * Whether a path of field names, without list indexes and map keys, leads through a list that is
 * owned as a whole.
 */
export function crossesAtomicList(
  schema: MessageSchema | undefined,
  [name, ...rest]: readonly string[],
  isInAtomic = false,
): boolean {
  if (!schema || name === undefined) return false;
  const [type, field] = [mergeTypeOf(schema), schema.byJsonName.get(name)];
  const isAtomic = isInAtomic || type.kind !== "struct" || type.field(name)?.kind === "leaf";
  return (isAtomic && field?.list) || crossesAtomicList(field?.message, rest, isAtomic);
}
