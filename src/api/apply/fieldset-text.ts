// Serializes the field set of a newly added value. Most new values have the same fields as earlier
// ones, so the text is used as a cache key, and equal field sets share one parsed object.

import { deepEqual, isObject } from "../equal.ts";
import { memo } from "../memo.ts";
import { type ListType, type MergeType, type SetType, untyped } from "../merge-type.ts";
import { listElementKey, quoteJson } from "./types.ts";

type Json = Record<string, unknown>;

const MEMBER = '".":{}';
/** Formats a field name as a FieldsV1 key, including the colon: `spec` becomes `"f:spec":`. */
export const fieldKeyJson = memo((field) => `${JSON.stringify(`f:${field}`)}:`);

const leaf: MergeType = { kind: "leaf" };

/**
 * Returns the FieldsV1 JSON of the fields that `value` sets, or "" if it sets none beyond those of
 * the zero value `empty`.
 */
export function fieldSetText(type: MergeType, empty: unknown, value: unknown): string {
  if (value === undefined || value === empty) return "";
  const parts = membersText(type, empty, value);
  if (parts === undefined) return empty === undefined || !deepEqual(empty, value) ? "{}" : "";
  if (empty === undefined) return parts === "" ? `{${MEMBER}}` : `{${MEMBER},${parts}}`;
  return parts === "" ? "" : `{${parts}}`;
}

/**
 * Returns the FieldsV1 JSON of a value's children, without the outer braces, or undefined for a
 * leaf or an empty container.
 */
function membersText(type: MergeType, empty: unknown, value: unknown): string | undefined {
  switch (type.kind) {
    case "leaf":
      return undefined;
    case "list":
    case "set":
      return Array.isArray(value) && value.length > 0 ? elementsText(type, value) : undefined;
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
        if (text) parts += `${parts && ","}${fieldKeyJson(key)}${text}`;
      }
      return hasMembers || (isObject(empty) && Object.keys(empty).length > 0) ? parts : undefined;
    }
  }
}

function elementsText(type: ListType | SetType, list: readonly unknown[]): string {
  const element = type.kind === "list" ? type.element : leaf;
  const texts = new Map<string, string>();
  for (let i = 0; i < list.length; i++) {
    const key = listElementKey(type, list[i]) ?? `i:${i}`;
    // Elements with duplicate keys have no individually owned fields.
    texts.set(key, texts.has(key) ? "{}" : fieldSetText(element, undefined, list[i]));
  }
  let parts = "";
  for (const [key, text] of texts) parts += `${parts && ","}${quoteJson(key)}:${text}`;
  return parts;
}
