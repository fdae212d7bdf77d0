// Sets of field paths, kept in the format of metav1.FieldsV1: an object whose members are path
// elements ("f:name", `k:{"name":"a"}`, `v:"x"`, "i:0"). An element belongs to the set itself when
// its object is empty or holds ".". Sets are never changed once built; operations share what stays
// the same.

import { stringifyJson } from "../../platform/bigint-json.ts";
import { parseJson } from "../codec/exact.ts";
import { goJson } from "../codec/go-json.ts";
import { isInterned } from "../codec/raw-json.ts";
import { isObject } from "../equal.ts";
import { PartMemo } from "../known-parts.ts";
import { memo } from "../memo.ts";

export interface FieldSet {
  readonly [element: string]: FieldSet;
}

const leaf: FieldSet = Object.freeze({});
export const emptySet = leaf;

export function isEmpty(set: FieldSet): boolean {
  for (const _ in set) return false;
  return true;
}

/** Caches the shared sets that were validated recently. */
const validatedSets = new Set<object>();
const MAX_CACHED_SETS = 2000;
const validatedParts = new PartMemo();

/** Stands for a path element of an unknown type, which a later version may have written. */
const UNKNOWN_ELEMENT = "";

/** Spells a path element as this server does, because they are compared as text. Null if invalid. */
const canonicalElement = memo((element): string | null => {
  if (element[1] !== ":") return null;
  const [type, rest] = [element[0], element.slice(2)];
  if (type === "i") return /^[+-]?\d{1,15}$/.test(rest) ? `i:${Number(rest)}` : null;
  if (type !== "k" && type !== "v") return UNKNOWN_ELEMENT;
  try {
    const value = parseJson(rest);
    if (type === "v") return `v:${goJson(value)}`;
    if (!isObject(value)) return null;
    const keys = Object.keys(value).sort();
    return `k:{${keys.map((key) => `${goJson(key)}:${goJson(value[key])}`).join()}}`;
  } catch (error) {
    // Printing a deeply nested value overflows the stack.
    if (error instanceof SyntaxError || error instanceof RangeError) return null;
    throw error;
  }
});

/** Parses a client's FieldsV1, usually without copying; undefined if it is invalid. */
export function readFieldSet(value: unknown): FieldSet | undefined {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  const given = value as FieldSet;
  if (validatedSets.has(given) || validatedParts.get(given)) return given;
  let set = given;
  for (const element in given) {
    const child = readFieldSet(given[element]);
    if (!child) return undefined;
    const canonical =
      element === "." || element.startsWith("f:") ? element : canonicalElement(element);
    if (canonical === null) return undefined;
    if (child === given[element] && canonical === element) continue;
    if (set === given) set = { ...given };
    delete (set as Record<string, FieldSet>)[element];
    if (canonical !== UNKNOWN_ELEMENT) (set as Record<string, FieldSet>)[canonical] = child;
  }
  if (validatedSets.size >= MAX_CACHED_SETS) validatedSets.clear();
  if (set === given && isInterned(given)) validatedSets.add(given);
  else if (set === given) validatedParts.set(given, undefined, true);
  return set;
}

const isMember = (node: FieldSet): boolean => "." in node || isEmpty(node);

function hasChildren(node: FieldSet): boolean {
  for (const key in node) if (key !== ".") return true;
  return false;
}

/**
 * Builds a FieldsV1 node. Returns undefined if the node's own path is not in the set and the node
 * has no children.
 */
function node(member: boolean, children: Record<string, FieldSet>): FieldSet | undefined {
  if (isEmpty(children)) return member ? leaf : undefined;
  return member ? { ".": leaf, ...children } : children;
}

/**
 * Adds a path to a set under construction.
 * @param children the subtree for a new path; nothing may be inserted into it later
 */
export function insert(set: FieldSet, path: readonly string[], below?: FieldSet): void {
  let at = set as Record<string, FieldSet>;
  const last = path.length - 1;
  for (let i = 0; i <= last; i++) {
    const element = path[i]!;
    const next = at[element] as Record<string, FieldSet> | undefined;
    // Childless nodes all share the `leaf` object, so compare by identity. isEmpty() would
    // enumerate the parent's keys on every insert.
    if (i === last) {
      if (next === undefined) at[element] = below ?? leaf;
      else if (next !== leaf) next["."] = leaf;
    } else if (next === undefined || next === leaf) {
      const parent: Record<string, FieldSet> = next ? { ".": leaf } : {};
      at[element] = parent;
      at = parent;
    } else at = next;
  }
}

type Merge = (a: FieldSet, b: FieldSet) => FieldSet | undefined;

function combine(a: FieldSet, b: FieldSet, child: Merge): Record<string, FieldSet> {
  const out: Record<string, FieldSet> = {};
  for (const key in a) {
    if (key === ".") continue;
    const other = b[key];
    const result = other === undefined ? a[key] : child(a[key]!, other);
    if (result !== undefined) out[key] = result;
  }
  return out;
}

/** All paths of either set. */
export function union(a: FieldSet, b: FieldSet): FieldSet {
  if (isEmpty(b)) return a;
  if (isEmpty(a)) return b;
  const child: Merge = (x, y) => {
    if (x === y) return x;
    const children = combine(x, y, child);
    for (const key in y) if (key !== "." && !(key in x)) children[key] = y[key]!;
    return node(isMember(x) || isMember(y), children);
  };
  const out = combine(a, b, child);
  for (const key in b) if (!(key in a)) out[key] = b[key]!;
  return out;
}

/** The paths of a that are not in b. Returns a itself if none is removed. */
export function difference(a: FieldSet, b: FieldSet): FieldSet {
  if (!intersects(a, b)) return a;
  const child: Merge = (x, y) => node(isMember(x) && !isMember(y), combine(x, y, child));
  return combine(a, b, child);
}

/**
 * The paths of a that are neither in b nor below a path of b. Returns a itself if none is removed.
 */
export function recursiveDifference(a: FieldSet, b: FieldSet): FieldSet {
  if (isEmpty(b)) return a;
  const child: Merge = (x, y) =>
    isMember(y) ? undefined : node(isMember(x), combine(x, y, child));
  return combine(a, b, child);
}

/** The paths of both sets. */
export function intersection(a: FieldSet, b: FieldSet): FieldSet {
  const child: Merge = (x, y) => {
    const children: Record<string, FieldSet> = {};
    for (const key in x) {
      if (key === "." || !(key in y)) continue;
      const both = child(x[key]!, y[key]!);
      if (both !== undefined) children[key] = both;
    }
    return node(isMember(x) && isMember(y), children);
  };
  const out: Record<string, FieldSet> = {};
  for (const key in a) {
    if (!(key in b)) continue;
    const both = child(a[key]!, b[key]!);
    if (both !== undefined) out[key] = both;
  }
  return out;
}

/** Whether the sets have a path in common. */
export function intersects(a: FieldSet, b: FieldSet): boolean {
  for (const key in a) {
    if (key === ".") continue;
    const y = b[key];
    if (y === undefined) continue;
    const x = a[key]!;
    if ((isMember(x) && isMember(y)) || intersects(x, y)) return true;
  }
  return false;
}

export function equalSets(a: FieldSet, b: FieldSet): boolean {
  if (a === b) return true;
  let count = 0;
  for (const key in a) {
    const y = b[key];
    if (y === undefined || !equalSets(a[key]!, y)) return false;
    count++;
  }
  for (const _ in b) count--;
  return count === 0;
}

/** Looks up a path element: whether it is a member, and the paths below it. */
export function lookUp(set: FieldSet, element: string): { isMember: boolean; children?: FieldSet } {
  const found = set[element];
  if (found === undefined) return { isMember: false };
  return { isMember: isMember(found), children: hasChildren(found) ? found : undefined };
}

/**
 * Calls back with every path in upstream's order: at each level, the direct members come before the
 * nested paths.
 */
export function forEachPath(
  set: FieldSet,
  each: (path: string[]) => void,
  prefix: string[] = [],
): void {
  const elements = Object.keys(set)
    .filter((key) => key !== ".")
    .sort();
  for (const key of elements) if (isMember(set[key]!)) each([...prefix, key]);
  for (const key of elements) forEachPath(set[key]!, each, [...prefix, key]);
}

/** A path as errors show it: `.spec.containers[name="a"].image`. */
export function formatPath(path: readonly string[]): string {
  return path
    .map((element) => {
      const rest = element.slice(2);
      if (element.startsWith("f:")) return `.${rest}`;
      if (element.startsWith("v:")) return `[=${rest}]`;
      if (element.startsWith("i:")) return `[${rest}]`;
      const key = parseJson(rest) as Record<string, unknown>;
      const parts = Object.keys(key)
        .sort()
        .map((k) => `${k}=${stringifyJson(key[k])}`);
      return `[${parts.join(",")}]`;
    })
    .join("");
}
