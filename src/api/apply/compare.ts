// Finds the field paths in which two objects differ. Identical subtrees are skipped, so a small
// change to a shared object is cheap.
import { parseInternedJson } from "../codec/raw-json.ts";
import { deepEqual, isObject } from "../equal.ts";
import { spendOn } from "../known-parts.ts";
import { type ListType, type MergeType, type SetType, untyped } from "../merge-type.ts";
import { fieldSetText } from "./fieldset-text.ts";
import { emptySet, type FieldSet, insert } from "./sets.ts";
import { listElementKey } from "./types.ts";

type Json = Record<string, unknown>;

export interface Comparison {
  readonly added: FieldSet;
  readonly modified: FieldSet;
  readonly removed: FieldSet;
}

function isEmptyMap(v: unknown): boolean {
  if (v === undefined || v === null) return true;
  if (!isObject(v)) return false;
  for (const key in v) if (v[key] !== undefined) return false;
  return true;
}
const isEmptyList = (v: unknown) =>
  v === undefined || v === null || (Array.isArray(v) && v.length === 0);

const leaf: MergeType = { kind: "leaf" };

/** The metadata fields that the server sets and that no manager owns. */
export const unownedMetadata: ReadonlySet<string> = new Set([
  "name",
  "namespace",
  "creationTimestamp",
  "selfLink",
  "uid",
  "clusterName",
  "generation",
  "managedFields",
  "resourceVersion",
]);
const none: ReadonlySet<string> = new Set();

class Walker implements Comparison {
  readonly added: FieldSet = {};
  readonly modified: FieldSet = {};
  readonly removed: FieldSet = {};
  readonly path: string[] = [];
  readonly #ignored: ReadonlySet<string>;

  constructor(ignored: readonly string[]) {
    this.#ignored = new Set(ignored);
  }

  leaf(a: unknown, b: unknown): void {
    if (b === undefined) insert(this.removed, this.path);
    else if (!deepEqual(a, b)) insert(this.modified, this.path);
  }

  /** Records a new value with all its fields. */
  #add(type: MergeType, b: unknown): void {
    const text = fieldSetText(type, undefined, b);
    insert(this.added, this.path, text === "{}" ? emptySet : (parseInternedJson(text) as FieldSet));
  }

  value(type: MergeType, a: unknown, b: unknown): void {
    if (a === b) return;
    if (a === undefined || b === undefined) spendOn(a ?? b);
    if (a === undefined) return this.#add(type, b);
    const isLeaf = this.#descend(type, a, b);
    if (isLeaf) this.leaf(a, b);
    else if (b === undefined) insert(this.removed, this.path);
  }

  /** Compares the children of a and b. Returns true for a leaf. */
  #descend(type: MergeType, a: unknown, b: unknown): boolean {
    switch (type.kind) {
      case "leaf":
        return true;
      case "untyped":
        if (
          !(isObject(a) || isObject(b)) ||
          (a && !isObject(a)) ||
          (b && !isObject(b)) ||
          (isEmptyMap(a) && isEmptyMap(b))
        )
          return true;
        this.members(a as Json, b as Json, () => type.element);
        return false;
      case "struct":
        if (isEmptyMap(a) && isEmptyMap(b)) return true;
        this.members(a as Json, b as Json, (key) => type.field(key) ?? untyped);
        return false;
      case "map":
        if (isEmptyMap(a) && isEmptyMap(b)) return true;
        this.members(a as Json, b as Json, () => type.element);
        return false;
      default:
        if (isEmptyList(a) && isEmptyList(b)) return true;
        // Most lists are unchanged, and comparing them is faster than computing their keys.
        if (!deepEqual(a, b)) this.elements(type, a as unknown[], b as unknown[]);
        return false;
    }
  }

  members(a: Json | undefined, b: Json | undefined, typeOf: (key: string) => MergeType): void {
    const depth = this.path.length;
    const skip =
      depth === 0
        ? this.#ignored
        : depth === 1 && this.path[0] === "f:metadata"
          ? unownedMetadata
          : none;
    if (a)
      for (const key in a) {
        const x = a[key];
        const y = b && Object.hasOwn(b, key) ? b[key] : undefined;
        // An undefined member counts as absent. The next loop adds it if `b` has it.
        if (x === undefined || x === y || skip.has(key)) continue;
        this.path.push(`f:${key}`);
        this.value(typeOf(key), x, y);
        this.path.pop();
      }
    if (b)
      for (const key in b) {
        if (
          b[key] === undefined ||
          (a && Object.hasOwn(a, key) && a[key] !== undefined) ||
          skip.has(key)
        )
          continue;
        this.path.push(`f:${key}`);
        this.value(typeOf(key), undefined, b[key]);
        this.path.pop();
      }
  }

  elements(
    type: ListType | SetType,
    a: unknown[] | null | undefined,
    b: unknown[] | null | undefined,
  ): void {
    const typeOf = (value: unknown) =>
      type.kind === "list" && !(value instanceof Duplicates) ? type.element : leaf;
    const right = index(type, b ?? []);
    for (const [key, x] of index(type, a ?? [])) {
      const y = right.get(key);
      right.delete(key);
      this.path.push(key);
      if (x instanceof Duplicates === y instanceof Duplicates) this.value(typeOf(x), x, y);
      else {
        // When an element gains or loses duplicates, it counts as replaced, with all its fields.
        this.value(typeOf(x), x, undefined);
        this.value(typeOf(y), undefined, y);
      }
      this.path.pop();
    }
    for (const [key, y] of right) {
      this.path.push(key);
      this.value(typeOf(y), undefined, y);
      this.path.pop();
    }
  }
}

/**
 * Elements with the same key. They are owned as a whole, because their field paths would be
 * ambiguous.
 */
class Duplicates {
  readonly elements: unknown[];
  constructor(elements: unknown[]) {
    this.elements = elements;
  }
}

/** Indexes elements by key, or by position if they have no key. */
function index(type: ListType | SetType, list: unknown[]): Map<string, unknown> {
  const out = new Map<string, unknown>();
  for (let i = 0; i < list.length; i++) {
    const key = listElementKey(type, list[i]) ?? `i:${i}`;
    const before = out.get(key);
    if (!out.has(key)) out.set(key, list[i]);
    else if (before instanceof Duplicates) before.elements.push(list[i]);
    else out.set(key, new Duplicates([before, list[i]]));
  }
  return out;
}

/**
 * Compares two objects of one type.
 * @param ignored names of members to skip
 */
export function compare(
  type: MergeType,
  previous: unknown,
  next: unknown,
  ignored: readonly string[] = [],
): Comparison {
  const walker = new Walker(ignored);
  walker.value(type, previous, next);
  return walker;
}
