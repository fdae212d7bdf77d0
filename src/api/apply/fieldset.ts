// Computes an object's field set: the paths of all fields that are present in the object.

import { isObject } from "../equal.ts";
import { PartMemo } from "../known-parts.ts";
import { memo } from "../memo.ts";
import type {
  ListType,
  MapType,
  MergeType,
  SetType,
  StructType,
  UntypedType,
} from "../merge-type.ts";
import { emptySet, type FieldSet, isEmpty, union } from "./sets.ts";
import { listElementKey } from "./types.ts";

type Json = Record<string, unknown>;
type Node = Record<string, FieldSet>;

const isEmptyValue = (v: unknown): boolean => v === null || (isObject(v) && isEmpty(v as FieldSet));

/** A new string would have to be hashed before it can be a key. */
const fieldElement = memo((name) => `f:${name}`);

/**
 * The node of a value in a field set. Undefined if it has no paths.
 * @param isMember whether the value's own path is in the set, even if it is no leaf
 */
function nodeOf(type: MergeType | undefined, v: unknown, isMember: boolean): FieldSet | undefined {
  if (type === undefined || type.kind === "leaf" || (type.kind === "untyped" && !isObject(v)))
    return emptySet;
  const node: Node = isMember ? { ".": emptySet } : {};
  const hasChildren =
    type.kind === "list" || type.kind === "set"
      ? Array.isArray(v) && addElements(node, type, v)
      : isObject(v) && addMembers(node, type, v);
  if (hasChildren) return node;
  return isMember ? emptySet : undefined;
}

function addMembers(node: Node, type: StructType | MapType | UntypedType, v: Json): boolean {
  let hasAdded = false;
  for (const key in v) {
    const member = v[key];
    if (member === undefined) continue;
    const child =
      type.kind === "struct"
        ? nodeOf(type.field(key), member, type.isUndeclared?.(key) || isEmptyValue(member))
        : nodeOf(type.element, member, true);
    if (!child) continue;
    node[fieldElement(key)] = child;
    hasAdded = true;
  }
  return hasAdded;
}

function addElements(node: Node, type: ListType | SetType, list: readonly unknown[]): boolean {
  for (const [i, element] of list.entries()) {
    const key = listElementKey(type, element) ?? `i:${i}`;
    const child = type.kind === "list" ? nodeOf(type.element, element, true)! : emptySet;
    const twin = node[key];
    node[key] = twin ? union({ twin }, { twin: child }).twin! : child;
  }
  return list.length > 0;
}

export const fieldSetOf = (type: MergeType, object: unknown): FieldSet =>
  nodeOf(type, object, false) ?? emptySet;

/**
 * Adds the parent struct fields of each path: .spec.replicas also adds .spec (upstream's
 * EnsureNamedFieldsAreMembers).
 */
export function withNamedFields(type: MergeType | undefined, set: FieldSet): FieldSet {
  const out: Record<string, FieldSet> = {};
  let hasChildren = false;
  for (const key in set) {
    if (key === ".") {
      out[key] = set[key]!;
      continue;
    }
    hasChildren = true;
    const child = set[key]!;
    const childType = childTypeOf(type, key);
    const below = withNamedFields(childType, child);
    const isField =
      type?.kind === "struct" &&
      key.startsWith("f:") &&
      childType !== undefined &&
      !type.isUndeclared?.(key.slice(2));
    out[key] =
      isField && !("." in below) && Object.keys(below).length > 0 ? { ".": {}, ...below } : below;
  }
  return hasChildren ? out : set;
}

const fitsSchema = new PartMemo();

/**
 * Adapts a set to a schema change: a manager of part of a value that is now atomic manages all of
 * it.
 */
export function reconcileWithSchema(type: MergeType | undefined, set: FieldSet): FieldSet {
  if (type === undefined || type.kind === "untyped" || isEmpty(set)) return set;
  if (type.kind === "leaf") return emptySet;
  if (fitsSchema.get(set, type)) return set;
  let changed: Record<string, FieldSet> | undefined;
  for (const key in set) {
    const child = reconcileWithSchema(childTypeOf(type, key), set[key]!);
    if (child === set[key]) continue;
    changed ??= { ...set };
    changed[key] = child;
  }
  if (!changed) fitsSchema.set(set, type, true);
  return changed ?? set;
}

/** The type that a path element leads to. */
export function childTypeOf(type: MergeType | undefined, element: string): MergeType | undefined {
  switch (type?.kind) {
    case "struct":
      return type.field(element.slice(2));
    case "map":
    case "list":
    case "untyped":
      return type.element;
    default:
      return undefined;
  }
}
