// The order in which Go writes JSON keys: a struct's fields as declared, and a map's keys sorted.
// The order is visible to clients that iterate over a map, or keep a part of a custom resource as
// raw JSON and hash it.
import { stringifyJson } from "../../platform/bigint-json.ts";
import { isComposite, setKey } from "../equal.ts";
import { isDeeperThan } from "../limits.ts";
import type { KubeObject } from "../object.ts";
import { type FieldSchema, type MessageSchema, messageSchema } from "../schema.ts";
import { goEscaped, goJson } from "./go-json.ts";
import { objectJson } from "./object-json.ts";
import { hasKnownParts, PartJson } from "./part-json.ts";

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

/** What `Sorter.value` is told about a value. Without a message, every object in it is a map. */
type ValueType = Pick<FieldSchema, "message" | "map">;

const anyMap: ValueType = {};
/** Like any raw JSON, a field set keeps its order. */
const fieldSet: ValueType = {
  message: messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.FieldsV1"),
};
const structTypes = new WeakMap<MessageSchema, ValueType>();

const typeOf = (message: MessageSchema | undefined): ValueType =>
  message ? structTypes.getOrInsertComputed(message, () => ({ message })) : anyMap;

function sortedJson<T>(
  value: T,
  { message, map }: ValueType,
  write: (sorted: T) => string,
): string {
  const sorter = new Sorter();
  const sorted = sorter.value(value, message, map || !message) as T;
  return sorter.hasDigitKey && !isDeeperThan(sorted, MAX_SORTED_DEPTH)
    ? goJson(sorted)
    : goEscaped(write(sorted));
}

function membersInOrder(
  value: Json,
  { message, map }: ValueType,
): [string, ValueType][] | undefined {
  if (message && message.json !== "OBJECT") return undefined;
  const keys = Object.keys(value);
  if (Array.isArray(value)) return keys.map((key) => [key, typeOf(message)]);
  if (map || !message)
    return keys.sort().map((key) => [key, key === "fieldsV1" ? fieldSet : typeOf(message)]);
  const layout = layoutOf(message);
  if (keys.some((key) => !layout.has(key))) return undefined;
  return keys
    .sort((a, b) => layout.get(a)!.rank - layout.get(b)!.rank)
    .map((key) => [key, layout.get(key)!.field ?? anyMap]);
}

const byParts = new PartJson<ValueType>({
  whole: (value, type) => sortedJson(value, type, stringifyJson),
  members: membersInOrder,
  key: goJson,
});

/** Compact JSON with upstream's order of keys and its escapes. */
export function responseJson(schema: MessageSchema, object: KubeObject): string {
  const type = typeOf(structOf(schema));
  return hasKnownParts(object) ? byParts.write(object, type) : sortedJson(object, type, objectJson);
}
