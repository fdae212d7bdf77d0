// Strategic merge patch: a merge patch that knows from the schema how lists
// merge (k8s.io/apimachinery/pkg/util/strategicpatch).

import { stringifyJson } from "../../platform/bigint-json.ts";
import { isObject, setKey } from "../equal.ts";
import type { MessageSchema } from "../schema.ts";
import { goText, PatchError } from "./errors.ts";
import { mergeKeyValue, orderByPatch, orderBySetElementOrder } from "./order.ts";

type Json = Record<string, unknown>;

const DIRECTIVE = "$patch";
const RETAIN_KEYS = "$retainKeys";
const DELETE_PRIMITIVES = "$deleteFromPrimitiveList/";
const SET_ELEMENT_ORDER = "$setElementOrder/";

const internalPatchError = (message: string) => new PatchError("internal", message);
const malformed = (message: string) => new PatchError("malformed", message);
const show = (value: unknown) => stringifyJson(value);

/** How one field merges. */
interface Rule {
  /** Shape of the field, or of its elements. */
  schema?: MessageSchema;
  mergeList: boolean;
  replaceMap: boolean;
  mergeKey: string;
}
const defaultRule: Rule = { mergeList: false, replaceMap: false, mergeKey: "" };

const ruleOf = (schema: MessageSchema | undefined, key: string): Rule => {
  const f = schema?.byJsonName.get(key);
  if (!f) return defaultRule;
  return {
    schema: f.message?.json === "OBJECT" && !f.map ? f.message : undefined,
    mergeList: f.list === true && f.patchStrategy?.includes("merge") === true,
    replaceMap: f.patchStrategy?.includes("replace") === true,
    mergeKey: f.patchMergeKey ?? "",
  };
};

/** Strips directives and nulls from a patch value that has no counterpart in the original. */
function withoutDirectives(value: unknown): unknown {
  if (Array.isArray(value))
    return value.filter((v) => !(isObject(v) && DIRECTIVE in v)).map(withoutDirectives);
  if (!isObject(value)) return value;
  const out: Json = {};
  for (const key in value) {
    if (
      key === DIRECTIVE ||
      key === RETAIN_KEYS ||
      key.startsWith(DELETE_PRIMITIVES) ||
      key.startsWith(SET_ELEMENT_ORDER)
    )
      continue;
    if (value[key] !== null) setKey(out, key, withoutDirectives(value[key]));
  }
  return out;
}

function applyRetainKeys(original: Json, patch: Json): void {
  const list = patch[RETAIN_KEYS];
  if (list === undefined) return;
  if (!Array.isArray(list)) throw malformed("invalid patch format of retainKeys");
  const kept = new Set(list);
  for (const key in patch) {
    if (key.startsWith("$") || patch[key] === null) continue;
    if (!kept.has(key)) throw malformed("invalid patch format of retainKeys");
  }
  for (const key in original) if (!kept.has(key)) delete original[key];
}

function mergeMap(original: Json, patch: Json, schema: MessageSchema | undefined): Json {
  const directive = patch[DIRECTIVE];
  if (directive !== undefined) {
    if (directive === "replace") return withoutDirectives(patch) as Json;
    if (directive === "delete") return {};
    throw internalPatchError(`unknown patch type: ${goText(directive)} in map: ${goText(patch)}`);
  }
  const out: Json = { ...original };
  applyRetainKeys(out, patch);
  const ordered = new Set<string>();
  for (const key in patch) {
    if (!key.startsWith(SET_ELEMENT_ORDER)) continue;
    const field = key.slice(SET_ELEMENT_ORDER.length);
    ordered.add(field);
    mergeOrdered(out, patch, field, patch[key], ruleOf(schema, field));
  }
  for (const key in patch) {
    const v = patch[key];
    if (
      key === DIRECTIVE ||
      key === RETAIN_KEYS ||
      key.startsWith(SET_ELEMENT_ORDER) ||
      ordered.has(key)
    )
      continue;
    if (key.startsWith(DELETE_PRIMITIVES)) {
      const field = key.slice(DELETE_PRIMITIVES.length);
      const list = out[field];
      if (!Array.isArray(list) || !Array.isArray(v)) continue;
      const deleted = new Set(v);
      out[field] = list.filter((x) => !deleted.has(x));
    } else if (v === null) delete out[key];
    else
      setKey(
        out,
        key,
        mergeValue(Object.hasOwn(out, key) ? out[key] : undefined, v, ruleOf(schema, key)),
      );
  }
  return out;
}

function mergeValue(original: unknown, patch: unknown, rule: Rule): unknown {
  if (isObject(patch))
    return isObject(original) && !rule.replaceMap
      ? mergeMap(original, patch, rule.schema)
      : mapWithoutDirectives(patch);
  if (Array.isArray(patch) && Array.isArray(original) && rule.mergeList)
    return mergeList(original, patch, rule);
  return withoutDirectives(patch);
}

/** Like `withoutDirectives`, for a map. `$patch: delete` yields an empty one. */
const mapWithoutDirectives = (patch: Json): unknown =>
  patch[DIRECTIVE] === "delete" ? {} : withoutDirectives(patch);

function mergeOrdered(out: Json, patch: Json, field: string, order: unknown, rule: Rule): void {
  if (!Array.isArray(order))
    throw malformed(`invalid patch format of ${SET_ELEMENT_ORDER}${field}`);
  const original = out[field];
  const change = patch[field];
  if (change === null) {
    delete out[field];
    return;
  }
  if (!Array.isArray(original) && !Array.isArray(change)) return;
  let merged: unknown[];
  if (Array.isArray(original) && Array.isArray(change))
    merged = mergeElements(original, change, rule);
  else merged = Array.isArray(original) ? original : (withoutDirectives(change) as unknown[]);
  setKey(
    out,
    field,
    orderBySetElementOrder(merged, order, Array.isArray(original) ? original : [], rule.mergeKey),
  );
}

function mergeList(original: unknown[], patch: unknown[], rule: Rule): unknown[] {
  const merged = mergeElements(original, patch, rule);
  return orderByPatch(merged, patch, original, rule.mergeKey);
}

function mergeElements(original: unknown[], patch: unknown[], rule: Rule): unknown[] {
  if (!patch.some(isObject) && !original.some(isObject))
    return [...new Set([...original, ...patch])];
  if (rule.mergeKey === "")
    throw malformed(`cannot merge lists without merge key for ${rule.schema?.name ?? "list"}`);
  const key = rule.mergeKey;
  const deleted = new Set<unknown>();
  const changes: Json[] = [];
  let replace = false;
  for (const element of patch) {
    if (!isObject(element))
      throw malformed(`delete patch type with no merge key defined: ${show(element)}`);
    const directive = element[DIRECTIVE];
    if (directive === undefined) {
      if (!(key in element))
        throw internalPatchError(
          `map: ${goText(element)} does not contain declared merge key: ${key}`,
        );
      changes.push(element);
    } else if (directive === "delete") {
      if (!(key in element))
        throw internalPatchError(
          `map: ${goText(element)} does not contain declared merge key: ${key}`,
        );
      deleted.add(mergeKeyValue(element, key));
    } else if (directive === "replace") replace = true;
    else if (directive === "merge")
      throw internalPatchError("merging lists cannot yet be specified in the patch");
    else
      throw internalPatchError(
        `unknown patch type: ${goText(directive)} in map: ${goText(element)}`,
      );
  }
  if (replace) return changes.map(withoutDirectives);
  const out = original.filter((x) => !(isObject(x) && deleted.has(mergeKeyValue(x, key))));
  const indexes = new Map<unknown, number>();
  for (let i = out.length - 1; i >= 0; i--)
    if (isObject(out[i])) indexes.set(mergeKeyValue(out[i], key), i);
  for (const change of changes) {
    const at = indexes.get(mergeKeyValue(change, key));
    if (at === undefined)
      indexes.set(mergeKeyValue(change, key), out.push(withoutDirectives(change)) - 1);
    else out[at] = mergeMap(out[at] as Json, change, rule.schema);
  }
  return out;
}

/**
 * Applies a strategic merge patch, using the schema's merge keys. Neither argument is changed.
 * Throws a PatchError.
 */
export function applyStrategicMergePatch(
  original: unknown,
  patch: unknown,
  schema: MessageSchema,
): unknown {
  if (!isObject(patch)) throw malformed("invalid JSON document");
  return mergeMap(isObject(original) ? original : {}, patch, schema);
}
