// Orders a merged list. Patched elements take the patch's order, the rest keep theirs, and the two
// are interleaved.

import { isObject } from "../equal.ts";
import { goText } from "./errors.ts";

/**
 * Returns a Map key that identifies a list element: the value of its merge key, or the element
 * itself if the list has no merge key.
 */
export function mergeKeyValue(element: unknown, key: string): unknown {
  const id = key !== "" && isObject(element) ? element[key] : element;
  return typeof id === "object" && id !== null ? `\0${goText(id)}` : id;
}

/** The index of the first element with the same identity; -1 if there is none. */
type IndexOf = (element: unknown) => number;

function indexer(list: readonly unknown[], key: string): IndexOf {
  const indexes = new Map<unknown, number>();
  for (let i = list.length - 1; i >= 0; i--) indexes.set(mergeKeyValue(list[i], key), i);
  return (element) => indexes.get(mergeKeyValue(element, key)) ?? -1;
}

/** Stable sort. */
function sortBy(list: unknown[], indexOf: IndexOf): unknown[] {
  return list
    .map((element) => ({ element, at: indexOf(element) }))
    .sort((a, b) => a.at - b.at)
    .map((x) => x.element);
}

function interleave(patchItems: unknown[], serverOnlyItems: unknown[], inLive: IndexOf): unknown[] {
  const out: unknown[] = [];
  let i = 0;
  for (const element of patchItems) {
    const at = inLive(element);
    while (at >= 0 && i < serverOnlyItems.length) {
      const other = inLive(serverOnlyItems[i]);
      if (other < 0 || other >= at) break;
      out.push(serverOnlyItems[i++]);
    }
    out.push(element);
  }
  return [...out, ...serverOnlyItems.slice(i)];
}

/** Orders `merged` by a $setElementOrder list, which holds elements or their merge keys. */
export function orderBySetElementOrder(
  merged: unknown[],
  order: unknown[],
  live: unknown[],
  key: string,
): unknown[] {
  const [inOrder, inLive] = [indexer(order, key), indexer(live, key)];
  const patchItems = merged.filter((x) => inOrder(x) >= 0);
  const serverOnlyItems = merged.filter((x) => inOrder(x) < 0);
  return interleave(sortBy(patchItems, inOrder), sortBy(serverOnlyItems, inLive), inLive);
}

/** Orders `merged` by the elements of the patch itself. */
export function orderByPatch(
  merged: unknown[],
  patch: unknown[],
  live: unknown[],
  key: string,
): unknown[] {
  return orderBySetElementOrder(
    merged,
    patch.filter((x) => !(isObject(x) && "$patch" in x)),
    live,
    key,
  );
}
