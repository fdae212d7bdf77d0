// The paths that an object sets, and the checks that a configuration has to
// pass before its paths mean something.

import { isObject } from "../equal.ts";
import type { ListType, MergeType, SetType } from "../merge-type.ts";
import { emptySet, type FieldSet, formatPath, insert, isEmpty } from "./sets.ts";
import { keyOf } from "./types.ts";

type Json = Record<string, unknown>;

/** A configuration that its type does not allow. */
export class TypedError extends Error {
  override name = "TypedError";
}

const isEmptyValue = (v: unknown) => v === null || (isObject(v) && Object.keys(v).length === 0);

class Walker {
  readonly set: FieldSet = {};
  readonly path: string[] = [];
  readonly #strict: boolean;
  constructor(strict: boolean) {
    this.#strict = strict;
  }

  fail(why: string): never {
    throw new TypedError(`${formatPath(this.path)}: ${why}`);
  }

  value(type: MergeType, v: unknown): void {
    switch (type.kind) {
      case "leaf":
        if (this.#strict) this.#inside(type, v);
        insert(this.set, this.path);
        return;
      case "untyped":
        if (isObject(v)) this.#members(v, () => type.element, true);
        else insert(this.set, this.path);
        return;
      case "struct":
        if (v === null) return;
        if (!isObject(v)) this.fail(`expected map, got ${describe(v)}`);
        this.#members(v as Json, (key) => type.field(key), false);
        return;
      case "map":
        if (v === null) return;
        if (!isObject(v)) this.fail(`expected map, got ${describe(v)}`);
        this.#members(v as Json, () => type.element, true);
        return;
      default:
        if (v === null) return;
        if (!Array.isArray(v)) this.fail(`expected list, got ${describe(v)}`);
        this.#elements(type, v as unknown[]);
    }
  }

  /** Checks the field names and list keys in an atomic value. What else is wrong there is left to the decoder. */
  #inside(declared: MergeType | undefined, v: unknown): void {
    const type = declared?.kind === "leaf" ? declared.inside : declared;
    if (type === undefined || type.kind === "untyped" || typeof v !== "object" || v === null) return;
    const isKeyed = Array.isArray(v) && (type.kind === "list" || type.kind === "set");
    const keys = isKeyed ? this.#keys(type, v) : undefined;
    for (const [i, [name, member]] of Object.entries(v).entries()) {
      const element = Array.isArray(v) ? (keys?.[i] ?? `i:${i}`) : `f:${name}`;
      this.path.push(element);
      if (type.kind === "struct" && !Array.isArray(v) && member !== undefined && !type.field(name))
        this.fail("field not declared in schema");
      this.#inside(step(type, element), member);
      this.path.pop();
    }
  }

  #members(v: Json, typeOf: (key: string) => MergeType | undefined, isKeyed: boolean): void {
    const depth = this.path.length;
    for (const key in v) {
      const member = v[key];
      if (member === undefined) continue;
      this.path[depth] = `f:${key}`;
      const type = typeOf(key);
      if (type === undefined) {
        if (this.#strict) this.fail("field not declared in schema");
        insert(this.set, this.path);
      } else {
        this.value(type, member);
        if (isKeyed || isEmptyValue(member)) insert(this.set, this.path);
      }
      this.path.length = depth;
    }
  }

  /** The path element of each of a list's elements. */
  #keys(type: ListType | SetType, list: unknown[]): string[] {
    const seen = new Set<string>();
    return list.map((element, i) => {
      const key = keyOf(type, element);
      if (!this.#strict) return key ?? `i:${i}`;
      if (key === undefined)
        this.fail(
          `element ${i}: ${type.kind === "list" ? "associative list with keys has an element that omits all key fields " : ""}(and doesn't have default values for any key fields)`,
        );
      if (seen.has(key)) this.fail(`duplicate entries for key ${formatPath([key])}`);
      seen.add(key);
      return key;
    });
  }

  #elements(type: ListType | SetType, list: unknown[]): void {
    const depth = this.path.length;
    for (const [i, key] of this.#keys(type, list).entries()) {
      this.path[depth] = key;
      if (type.kind === "list") this.value(type.element, list[i]);
      insert(this.set, this.path);
      this.path.length = depth;
    }
  }
}

const describe = (v: unknown) => (Array.isArray(v) ? "&{list}" : typeof v === "object" ? "map" : `&{${String(v)}}`);

/** The paths that an object sets. With `strict`, throws a TypedError on what its type does not have. */
export function fieldSetOf(type: MergeType, object: unknown, strict = false): FieldSet {
  const walker = new Walker(strict);
  walker.value(type, object);
  return walker.set;
}

/** The set with each struct field that leads to a path made a path itself. */
export function withNamedFields(type: MergeType | undefined, set: FieldSet): FieldSet {
  const out: Record<string, FieldSet> = {};
  let own = false;
  for (const key in set) {
    if (key === ".") {
      out[key] = set[key]!;
      continue;
    }
    own = true;
    const child = set[key]!;
    const childType = step(type, key);
    const below = withNamedFields(childType, child);
    const isField = type?.kind === "struct" && key.startsWith("f:") && childType !== undefined;
    out[key] = isField && !("." in below) && Object.keys(below).length > 0 ? { ".": {}, ...below } : below;
  }
  return own ? out : set;
}

/** The set after a change of the schema: whoever managed a part of what is now atomic manages all of it. */
export function reconciled(type: MergeType | undefined, set: FieldSet): FieldSet {
  if (type === undefined || type.kind === "untyped" || isEmpty(set)) return set;
  if (type.kind === "leaf") return emptySet;
  let changed: Record<string, FieldSet> | undefined;
  for (const key in set) {
    const child = reconciled(step(type, key), set[key]!);
    if (child === set[key]) continue;
    changed ??= { ...set };
    changed[key] = child;
  }
  return changed ?? set;
}

/** The type that a path element leads to. */
export function step(type: MergeType | undefined, element: string): MergeType | undefined {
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
