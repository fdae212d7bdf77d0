// Finds which items of two lists are the same ones, although they have no keys, and either list may
// lack some items, some fields or their order.
import { isComposite } from "../../api/equal.ts";
import type { Json } from "../../api/structural/fields.ts";
import { identityOf } from "../../api/structural/lists.ts";

/** The path and the value of a scalar, as text. */
type Leaf = readonly [path: string, text: string];

function leavesOf(value: unknown, path = ""): Leaf[] {
  if (!isComposite(value)) return [[path, `${path}=${identityOf(value as Json)}`]];
  // The items of an inner list may have moved too.
  const stepOf = (name: string): string => (Array.isArray(value) ? "[]" : JSON.stringify(name));
  return Object.entries(value).flatMap(([name, member]) => leavesOf(member, path + stepOf(name)));
}

/** The index of the only item that has each leaf, or -1 if several have it. */
function ownersOf(items: readonly Leaf[][]): Map<string, number> {
  const owners = new Map<string, number>();
  for (const [i, leaves] of items.entries())
    for (const [, text] of leaves) owners.set(text, (owners.get(text) ?? i) === i ? i : -1);
  return owners;
}

class Matching {
  /** For each item of the first list, its index in the second. */
  readonly partners: (number | undefined)[];
  readonly #taken = new Set<number>();
  readonly #first: Leaf[][];
  readonly #second: Leaf[][];

  constructor(first: readonly unknown[], second: readonly unknown[]) {
    this.#first = first.map((item) => leavesOf(item));
    this.#second = second.map((item) => leavesOf(item));
    this.partners = first.map(() => undefined);
  }

  #pair(i: number, j: number | undefined): void {
    if (j === undefined || this.partners[i] !== undefined || this.#taken.has(j)) return;
    this.partners[i] = j;
    this.#taken.add(j);
  }

  /** Pairs, in their order, the items that are equal in the fields that the first list has. */
  byEquality(): void {
    const paths = new Set(this.#first.flat().map(([path]) => path));
    const signatureOf = (leaves: Leaf[]): string =>
      leaves
        .flatMap(([path, text]) => (paths.has(path) ? [text] : []))
        .sort()
        .join();
    const waiting = Map.groupBy([...this.#second.keys()].reverse(), (j) =>
      signatureOf(this.#second[j]!),
    );
    for (const [i, leaves] of this.#first.entries())
      this.#pair(i, waiting.get(signatureOf(leaves))?.pop());
  }

  /** Pairs the items that share the most values which no other item has, such as a name. */
  byUniqueValues(): void {
    const inSecond = ownersOf(this.#second);
    const votes = new Map<string, { i: number; j: number; count: number }>();
    for (const [text, i] of ownersOf(this.#first)) {
      const j = inSecond.get(text) ?? -1;
      if (i >= 0 && j >= 0) votes.getOrInsert(`${i} ${j}`, { i, j, count: 0 }).count++;
    }
    for (const { i, j } of [...votes.values()].sort((a, b) => b.count - a.count)) this.#pair(i, j);
  }

  /** Pairs the items that follow a pair, or come first. */
  byPosition(): void {
    let next: number | undefined = 0;
    for (const i of this.#first.keys()) {
      if (next !== undefined && next < this.#second.length) this.#pair(i, next);
      const partner = this.partners[i];
      next = partner === undefined ? undefined : partner + 1;
    }
  }
}

/** For each item of `first`, its index in `second`, if it is there. Takes linear time. */
export function matchItems(
  first: readonly unknown[],
  second: readonly unknown[],
): (number | undefined)[] {
  const matching = new Matching(first, second);
  matching.byEquality();
  matching.byUniqueValues();
  matching.byPosition();
  return matching.partners;
}
