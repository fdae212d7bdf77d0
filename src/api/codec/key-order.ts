// The order in which Go writes JSON keys: a struct's fields as declared, and a map's keys sorted.
// The order is visible to clients that iterate over a map, or keep a part of a custom resource as
// raw JSON and hash it.
import { isComposite, setKey } from "../equal.ts";
import { isDeeperThan } from "../limits.ts";
import type { KubeObject } from "../object.ts";
import { type FieldSchema, type MessageSchema, messageSchema } from "../schema.ts";
import { goEscaped, goJson } from "./go-json.ts";
import { objectJson } from "./object-json.ts";

type Json = Record<string, unknown>;

/** A struct's fields by name. */
type Layout = ReadonlyMap<string, { readonly rank: number; readonly field?: FieldSchema }>;

/** Deeper values keep their order, because sorting is recursive. */
const MAX_SORTED_DEPTH = 100;

const schemaProps = messageSchema(
  "k8s.io.apiextensions_apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps",
);
/**
 * A `default`, `enum` value or `example` in a CRD. Upstream parses it into maps, whereas it keeps
 * other raw JSON as it was sent.
 */
const SCHEMA_VALUE = "k8s.io.apiextensions_apiserver.pkg.apis.apiextensions.v1.JSON";
const typeMeta = [
  ["kind", { rank: -2 }],
  ["apiVersion", { rank: -1 }],
] as const;
const layouts = new WeakMap<MessageSchema, Layout>();

function layoutOf(schema: MessageSchema): Layout {
  let layout = layouts.get(schema);
  if (!layout) {
    const fields = schema.jsonFields.map((field, rank) => [field.json, { rank, field }] as const);
    layout = new Map<string, { rank: number }>([...(schema.isKind ? typeMeta : []), ...fields]);
    layouts.set(schema, layout);
  }
  return layout;
}

/** Copies only the parts that are out of order. */
class Sorter {
  /**
   * Whether a map key starts with a digit. JavaScript puts integer keys such as "10" first,
   * regardless of insertion order.
   */
  hasDigitKey = false;
  #depth = 0;

  /** @param schema of the value or its elements; without one, every object is a map */
  value(value: unknown, schema: MessageSchema | undefined, isMap = !schema): unknown {
    if (schema?.json.startsWith("SCHEMA_OR")) schema = schemaProps;
    else if (schema?.name === SCHEMA_VALUE) return this.value(value, undefined);
    if (
      !isComposite(value) ||
      this.#depth > MAX_SORTED_DEPTH ||
      (schema && !isMap && schema.json !== "OBJECT")
    )
      return value;
    this.#depth++;
    const sorted = Array.isArray(value)
      ? this.#list(value, schema)
      : isMap
        ? this.#map(value, schema)
        : this.#struct(value, layoutOf(schema!));
    this.#depth--;
    return sorted;
  }

  #list(value: unknown[], schema: MessageSchema | undefined): unknown[] {
    let list: unknown[] = value;
    for (let i = 0; i < value.length; i++) {
      const element = this.value(value[i], schema);
      if (element === value[i]) continue;
      if (list === value) list = value.slice();
      list[i] = element;
    }
    return list;
  }

  #map(map: Json, schema: MessageSchema | undefined): Json {
    let result = map;
    let last = "";
    let isSorted = true;
    for (const key in map) {
      if (key < last) isSorted = false;
      if (key >= "0" && key < ":") this.hasDigitKey = true;
      last = key;
      // Field sets are sorted when they are interned.
      const member = key === "fieldsV1" ? map[key] : this.value(map[key], schema);
      if (member === map[key]) continue;
      if (result === map) result = { ...map };
      setKey(result, key, member);
    }
    return isSorted ? result : inOrder(result, Object.keys(map).sort());
  }

  #struct(struct: Json, layout: Layout): Json {
    let result = struct;
    let last = -2;
    let isSorted = true;
    for (const key in struct) {
      const given = struct[key];
      if (given === undefined) continue;
      const fieldInfo = layout.get(key);
      // The schema gives no position for a field from a later Kubernetes version, so keep the
      // existing order.
      if (!fieldInfo) return result;
      if (fieldInfo.rank < last) isSorted = false;
      last = fieldInfo.rank;
      if (!isComposite(given)) continue;
      const member = this.value(
        given,
        fieldInfo.field?.message,
        fieldInfo.field?.map || !fieldInfo.field?.message,
      );
      if (member === given) continue;
      if (result === struct) result = { ...struct };
      result[key] = member;
    }
    return isSorted ? result : inOrder(result, layout.keys());
  }
}

function inOrder(object: Json, keys: Iterable<string>): Json {
  const ordered: Json = {};
  for (const key of keys) if (object[key] !== undefined) setKey(ordered, key, object[key]);
  return ordered;
}

/**
 * Returns undefined for a custom resource. Upstream represents one as nested maps, so all keys are
 * sorted, even in metadata.
 */
const structOf = (schema: MessageSchema): MessageSchema | undefined =>
  schema.customShape ? undefined : schema;

export const withGoKeyOrder = <T extends object>(schema: MessageSchema, object: T): T =>
  new Sorter().value(object, structOf(schema)) as T;

/** Compact JSON with upstream's order of keys and its escapes. */
export function responseJson(schema: MessageSchema, object: KubeObject): string {
  const sorter = new Sorter();
  const sorted = sorter.value(object, structOf(schema)) as KubeObject;
  return sorter.hasDigitKey && !isDeeperThan(sorted, MAX_SORTED_DEPTH)
    ? goJson(sorted)
    : goEscaped(objectJson(sorted));
}
