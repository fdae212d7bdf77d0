// Merges an edit that was made in another version with what that version could not see. Say that v2
// has the listeners [a, b], that v1 shows only the port of the first, and that a client changes it:
//
//   kept    [{ port: 80, name: "a" }, { port: 443, name: "b" }]   v2, before the edit
//   base    [{ port: 80 }]                                        the same, after a round trip
//   edited  [{ port: 81 }]                                        the edit, converted to v2
//   result  [{ port: 81, name: "a" }, { port: 443, name: "b" }]
import { deepEqual, isObject } from "../../api/equal.ts";
import { memberOf } from "./losses.ts";
import { matchItems } from "./match-items.ts";

/**
 * What only the conversion can decide. A "conflict" is a value or an order that both sides have
 * changed. An "orphan" is a hidden field whose parent the edit has removed.
 */
export type Choice = "conflict" | "orphan";

/** Returns whether to take the kept side. Its calls do not depend on its earlier answers. */
export type Choose = (choice: Choice) => boolean;

function mergeFields(base: unknown, kept: object, edited: unknown, choose: Choose): object {
  const members = Object.keys({ ...(edited as object), ...kept }).map((name) => [
    name,
    merge(memberOf(base, name), memberOf(kept, name), memberOf(edited, name), choose),
  ]);
  return Object.fromEntries(members.filter(([, member]) => member !== undefined));
}

/** An item of a merged list. */
interface Entry {
  value: unknown;
  /** Its index in the kept list. A new item has the greatest. */
  rank: number;
}

function mergeItems(
  base: unknown[],
  kept: unknown[],
  edited: unknown[],
  choose: Choose,
): unknown[] {
  const inKept = matchItems(base, kept);
  const inEdited = matchItems(base, edited);
  // The entries that take the place of each edited item, after those that come first.
  const groups: Entry[][] = [[], ...edited.map((value) => [{ value, rank: kept.length }])];
  const baseOf = new Map<number, number>();
  for (const [i, item] of base.entries()) {
    const rank = inKept[i];
    const place = inEdited[i];
    if (rank !== undefined) baseOf.set(rank, i);
    // The round trip has added this item.
    else if (place !== undefined && deepEqual(item, edited[place])) groups[place + 1] = [];
  }
  // A hidden item stays behind the item that it has followed.
  let group = groups[0]!;
  for (const [rank, value] of kept.entries()) {
    const i = baseOf.get(rank);
    const place = i === undefined ? undefined : inEdited[i];
    if (i === undefined) group.push({ value, rank });
    else if (place !== undefined) {
      group = groups[place + 1]!;
      group[0] = { value: merge(base[i], value, edited[place], choose), rank };
    }
  }
  const entries = groups.flat();
  const inKeptOrder = entries.toSorted((a, b) => a.rank - b.rank);
  const isSameOrder = entries.every((entry, i) => entry === inKeptOrder[i]);
  return (!isSameOrder && choose("conflict") ? inKeptOrder : entries).map(({ value }) => value);
}

const isListOrAbsent = (value: unknown): value is unknown[] | undefined =>
  value === undefined || Array.isArray(value);

/** Each argument, and the result, is undefined for an absent field. */
export function merge(base: unknown, kept: unknown, edited: unknown, choose: Choose): unknown {
  if (deepEqual(base, edited) || deepEqual(kept, edited)) return kept;
  if (deepEqual(base, kept)) return edited;
  if (Array.isArray(kept) && isListOrAbsent(base) && isListOrAbsent(edited)) {
    const items = mergeItems(base ?? [], kept, edited ?? [], choose);
    return items.length > 0 ? items : edited && [];
  }
  if (isObject(kept) && isObject(edited)) return mergeFields(base, kept, edited, choose);
  if (edited !== undefined) return choose("conflict") ? kept : edited;
  if (!isObject(kept)) return undefined;
  const orphans = mergeFields(base, kept, {}, () => false);
  return Object.keys(orphans).length > 0 && choose("orphan") ? orphans : undefined;
}
