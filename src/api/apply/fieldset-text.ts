// Serializes the field set of a newly added value. Most new values have the same fields as earlier ones, so the text
// serves as the key of a shared set.

import { deepEqual, isObject } from "../equal.ts";
import { memo } from "../memo.ts";
import { type ListType, type MergeType, type SetType, untyped } from "../merge-type.ts";
import { jsonOf, keyOf } from "./types.ts";

type Json = Record<string, unknown>;

const MEMBER = '".":{}';
/** A field name as a JSON key of a set, including the colon. */
export const quoted = memo((field) => `${JSON.stringify(`f:${field}`)}:`);

const leaf: MergeType = { kind: "leaf" };

/** The field set below a value, with braces; "" if the value adds nothing to `empty`. */
export function fieldSetText(type: MergeType, empty: unknown, value: unknown): string {
  if (value === undefined || value === empty) return "";
  const parts = membersText(type, empty, value);
  if (parts === undefined) return empty === undefined || !deepEqual(empty, value) ? "{}" : "";
  if (empty === undefined) return parts === "" ? `{${MEMBER}}` : `{${MEMBER},${parts}}`;
  return parts === "" ? "" : `{${parts}}`;
}

/** The members of the set below a value; undefined where nothing can be below it. */
function membersText(type: MergeType, empty: unknown, value: unknown): string | undefined {
  switch (type.kind) {
    case "leaf":
      return undefined;
    case "list":
    case "set":
      return Array.isArray(value) && value.length > 0 ? elements(type, value) : undefined;
    default: {
      if (!isObject(value) || (empty && !isObject(empty))) return undefined;
      let hasMembers = false;
      let parts = "";
      for (const key in value) {
        const member = value[key];
        if (member === undefined) continue;
        hasMembers = true;
        const memberType = type.kind === "struct" ? (type.field(key) ?? untyped) : type.element;
        const text = fieldSetText(memberType, (empty as Json | undefined)?.[key], member);
        if (text) parts += `${parts && ","}${quoted(key)}${text}`;
      }
      return hasMembers || (isObject(empty) && Object.keys(empty).length > 0) ? parts : undefined;
    }
  }
}

function elements(type: ListType | SetType, list: readonly unknown[]): string {
  const element = type.kind === "list" ? type.element : leaf;
  const texts = new Map<string, string>();
  for (let i = 0; i < list.length; i++) {
    const key = keyOf(type, list[i]) ?? `i:${i}`;
    // Elements with duplicate keys have no individually owned fields.
    texts.set(key, texts.has(key) ? "{}" : fieldSetText(element, undefined, list[i]));
  }
  let parts = "";
  for (const [key, text] of texts) parts += `${parts && ","}${jsonOf(key)}:${text}`;
  return parts;
}
