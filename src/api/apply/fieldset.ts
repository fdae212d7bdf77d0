// Computes an object's field set: the paths of all fields that are present in the object.

import { isObject } from "../equal.ts";
import type {
  ListType,
  MapType,
  MergeType,
  SetType,
  StructType,
  UntypedType,
} from "../merge-type.ts";
import { emptySet, type FieldSet, insert, isEmpty } from "./sets.ts";
import { listElementKey } from "./types.ts";

type Json = Record<string, unknown>;

const isEmptyValue = (v: unknown) => v === null || (isObject(v) && Object.keys(v).length === 0);

class Walker {
  readonly set: FieldSet = {};
  readonly path: string[] = [];

  value(type: MergeType | undefined, v: unknown): void {
    switch (type?.kind) {
      case undefined:
      case "leaf":
        insert(this.set, this.path);
        return;
      case "untyped":
        if (isObject(v)) this.#members(type, v);
        else insert(this.set, this.path);
        return;
      case "struct":
      case "map":
        if (isObject(v)) this.#members(type, v);
        return;
      case "list":
      case "set":
        if (Array.isArray(v)) this.#elements(type, v);
    }
  }

  #members(type: StructType | MapType | UntypedType, v: Json): void {
    const depth = this.path.length;
    for (const key in v) {
      const member = v[key];
      if (member === undefined) continue;
      this.path[depth] = `f:${key}`;
      this.value(type.kind === "struct" ? type.field(key) : type.element, member);
      if (type.kind !== "struct" || type.isUndeclared?.(key) || isEmptyValue(member))
        insert(this.set, this.path);
      this.path.length = depth;
    }
  }

  #elements(type: ListType | SetType, list: unknown[]): void {
    const depth = this.path.length;
    for (const [i, element] of list.entries()) {
      this.path[depth] = listElementKey(type, element) ?? `i:${i}`;
      if (type.kind === "list") this.value(type.element, element);
      insert(this.set, this.path);
      this.path.length = depth;
    }
  }
}

export function fieldSetOf(type: MergeType, object: unknown): FieldSet {
  const walker = new Walker();
  walker.value(type, object);
  return walker.set;
}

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

/**
 * Adapts a set to a schema change: a manager of part of a value that is now atomic manages all of
 * it.
 */
export function reconcileWithSchema(type: MergeType | undefined, set: FieldSet): FieldSet {
  if (type === undefined || type.kind === "untyped" || isEmpty(set)) return set;
  if (type.kind === "leaf") return emptySet;
  let changed: Record<string, FieldSet> | undefined;
  for (const key in set) {
    const child = reconcileWithSchema(childTypeOf(type, key), set[key]!);
    if (child === set[key]) continue;
    changed ??= { ...set };
    changed[key] = child;
  }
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
