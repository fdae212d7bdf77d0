// Checks that set and map lists have no duplicates.

import { stringifyJson } from "../../platform/bigint-json.ts";
import type { JSONSchemaProps } from "../gen/apiextensions/v1.ts";
import type { Errors } from "../validation/errors.ts";
import { fieldSchemaOf, itemsOf, type Json } from "./fields.ts";

export function checkLists(
  value: Json,
  schema: JSONSchemaProps | undefined,
  errors: Errors,
  at = "",
): void {
  if (!schema || typeof value !== "object" || value === null) return;
  if (!Array.isArray(value)) {
    for (const name in value) {
      const field = value[name]!;
      if (typeof field !== "object") continue;
      const isProperty = schema.properties && Object.hasOwn(schema.properties, name);
      const path = isProperty ? (at === "" ? name : `${at}.${name}`) : `${at}[${name}]`;
      checkLists(field, fieldSchemaOf(schema, name), errors, path);
    }
    return;
  }
  if (schema["x-kubernetes-list-type"] === "set")
    for (const i of duplicateIndexes(value)) errors.duplicate(`${at}[${i}]`, value[i]);
  if (schema["x-kubernetes-list-type"] === "map")
    checkKeys(value, schema["x-kubernetes-list-map-keys"] ?? [], errors, at);
  for (const [i, item] of value.entries()) checkLists(item, itemsOf(schema), errors, `${at}[${i}]`);
}

function checkKeys(
  items: readonly Json[],
  keys: readonly string[],
  errors: Errors,
  at: string,
): void {
  const nonObject = items.findIndex(
    (item) => item !== null && (typeof item !== "object" || Array.isArray(item)),
  );
  if (nonObject >= 0)
    return errors.invalid(
      `${at}[${nonObject}]`,
      items[nonObject],
      "must be an object for an array of list-type map",
    );
  const identities = items.map((item) => {
    const object = (item ?? {}) as { [name: string]: Json };
    return Object.fromEntries(
      keys.flatMap((key) => (Object.hasOwn(object, key) ? [[key, object[key]!]] : [])),
    );
  });
  for (const i of duplicateIndexes(identities)) errors.duplicate(`${at}[${i}]`, identities[i]);
}

/** A text that equal values share, whatever the order of their fields. */
export function identityOf(value: Json): string {
  if (typeof value !== "object" || value === null) return stringifyJson(value);
  if (Array.isArray(value)) return `[${value.map(identityOf).join()}]`;
  const fields = Object.keys(value)
    .sort()
    .map((name) => `${JSON.stringify(name)}:${identityOf(value[name]!)}`);
  return `{${fields.join()}}`;
}

/** The index of each value's second occurrence. Later ones are not reported. */
function duplicateIndexes(values: readonly Json[]): number[] {
  const seen = new Map<string, number>();
  return values.flatMap((value, i) => {
    const text = identityOf(value);
    const times = seen.get(text) ?? 0;
    seen.set(text, times + 1);
    return times === 1 ? [i] : [];
  });
}
