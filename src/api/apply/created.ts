// A fast path for the field set of a new object. It gives the same result as compare() against an
// empty object.
import { type MergeType, untyped } from "../merge-type.ts";
import { unownedMetadata } from "./compare.ts";
import { fieldKeyJson, fieldSetText } from "./fieldset-text.ts";

type Json = Record<string, unknown>;

/**
 * The field set as JSON; "" if no field is set.
 * @param empty the zero value of the type
 * @param ignored names of fields that this write does not manage
 */
export function createdFields(
  type: MergeType,
  empty: Json,
  object: Json,
  ignored: readonly string[],
): string {
  let parts = "";
  const add = (key: string, text: string) => {
    if (text) parts += `${parts && ","}${fieldKeyJson(key)}${text}`;
  };
  const typeOf = (of: MergeType, key: string) =>
    of.kind === "struct" ? (of.field(key) ?? untyped) : untyped;
  for (const key in object) {
    if (key === "apiVersion" || key === "kind" || ignored.includes(key)) continue;
    if (key !== "metadata") {
      add(key, fieldSetText(typeOf(type, key), empty[key], object[key]));
      continue;
    }
    const metadata = typeOf(type, key);
    const owned: Json = {};
    for (const name in object.metadata as Json)
      if (!unownedMetadata.has(name)) owned[name] = (object.metadata as Json)[name];
    add(key, fieldSetText(metadata, empty.metadata ?? {}, owned));
  }
  return parts && `{${parts}}`;
}
