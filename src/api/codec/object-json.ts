// A faster JSON.stringify for objects with managedFields. JavaScriptCore leaves its fast path for
// the whole object if a key needs escapes, as `k:{"type":"Ready"}` does. So field sets are
// serialized separately, and cached.

import { stringifyJson } from "../../platform/bigint-json.ts";
import type { KubeObject } from "../object.ts";
import { hasKnownParts, PartJson } from "./part-json.ts";
import { fieldsJson } from "./raw-json.ts";

/**
 * Marks the position of a field set. It cannot occur inside a string, where its quotes would be
 * escaped.
 */
const PLACEHOLDER = '"fieldsV1":0';

/** Only kind and apiVersion may precede metadata: other fields could contain the placeholder. */
const isMetadataFirst = (object: object): boolean => {
  for (const key in object) {
    if (key === "metadata") return true;
    if (key !== "kind" && key !== "apiVersion") return false;
  }
  return false;
};

const byParts = new PartJson<undefined>({
  whole: (value) => stringifyJson(value),
  members: (value) => Object.keys(value).map((key) => [key, undefined]),
  key: (name) => JSON.stringify(name),
});

/** Returns the same text as stringifyJson. */
export function objectJson(object: KubeObject): string {
  if (hasKnownParts(object)) return byParts.write(object, undefined);
  const managers = object.metadata?.managedFields;
  if (!managers?.length || !isMetadataFirst(object)) return stringifyJson(object);
  const fields: string[] = [];
  const managedFields = managers.map((manager) => {
    if (!manager.fieldsV1) return manager;
    fields.push(fieldsJson(manager.fieldsV1));
    return { ...manager, fieldsV1: 0 };
  });
  const skeleton = stringifyJson({ ...object, metadata: { ...object.metadata, managedFields } });
  let text = "";
  let from = 0;
  for (const part of fields) {
    const valueOffset = skeleton.indexOf(PLACEHOLDER, from) + PLACEHOLDER.length - 1;
    text += skeleton.slice(from, valueOffset) + part;
    from = valueOffset + 1;
  }
  return text + skeleton.slice(from);
}
