// Tracks which objects each selector matches, like Felix's label index. Where possible, a selector is only evaluated
// against objects that have one of its labels.
import { anchorsOf, format, type Labels, matches, pairOf, type Selector } from "../model/selector.ts";

export interface Selection {
  readonly id: string;
  readonly selector: Selector;
  /** The keys of the objects that the selector matches. */
  readonly members: ReadonlySet<string>;
}

interface IndexedSelection extends Selection {
  readonly members: Set<string>;
  readonly anchors: readonly string[] | undefined;
  uses: number;
}

interface Item {
  readonly labels: Labels;
  /** The object's keys in the label index. */
  readonly pairs: readonly string[];
  readonly in: Set<IndexedSelection>;
}

/** A multimap. */
class Index<T> {
  readonly #sets = new Map<string, Set<T>>();
  get(key: string): ReadonlySet<T> {
    return this.#sets.get(key) ?? new Set();
  }
  add(keys: readonly string[], value: T): void {
    for (const key of keys) {
      const set = this.#sets.get(key);
      if (set) set.add(value);
      else this.#sets.set(key, new Set([value]));
    }
  }
  delete(keys: readonly string[], value: T): void {
    for (const key of keys) {
      const set = this.#sets.get(key);
      if (set?.delete(value) && set.size === 0) this.#sets.delete(key);
    }
  }
}

/** Flattens the label layers. Earlier layers win. */
const pairsOf = (labels: Labels): string[] =>
  Object.entries(Object.assign({}, ...[...labels].reverse()) as Record<string, string>).map(([k, v]) => pairOf(k, v));

export class LabelIndex {
  /** Called when an object enters or leaves a selection. */
  readonly #changed: (item: string, selection: Selection) => void;
  readonly #selections = new Map<string, IndexedSelection>();
  readonly #byAnchor = new Index<IndexedSelection>();
  readonly #unanchored = new Set<IndexedSelection>();
  readonly #items = new Map<string, Item>();
  readonly #byPair = new Index<string>();

  constructor(changed: (item: string, selection: Selection) => void) {
    this.#changed = changed;
  }

  get size(): number {
    return this.#selections.size;
  }

  /** Adds a reference to a selector. */
  addSelector(selector: Selector): Selection {
    const id = format(selector);
    const before = this.#selections.get(id);
    if (before) {
      before.uses++;
      return before;
    }
    const anchors = anchorsOf(selector);
    const selection: IndexedSelection = { id, selector, members: new Set(), anchors, uses: 1 };
    this.#selections.set(id, selection);
    if (anchors) this.#byAnchor.add(anchors, selection);
    else this.#unanchored.add(selection);
    const candidates = anchors ? new Set(anchors.flatMap((a) => [...this.#byPair.get(a)])) : this.#items.keys();
    for (const key of candidates) {
      const item = this.#items.get(key)!;
      if (matches(selector, item.labels)) this.#join(key, item, selection);
    }
    return selection;
  }

  /** Releases a reference. */
  removeSelector(selection: Selection): void {
    const indexed = this.#selections.get(selection.id)!;
    if (--indexed.uses > 0) return;
    this.#selections.delete(indexed.id);
    if (indexed.anchors) this.#byAnchor.delete(indexed.anchors, indexed);
    else this.#unanchored.delete(indexed);
    for (const key of [...indexed.members]) this.#leave(key, this.#items.get(key)!, indexed);
  }

  /** Returns the selections that contain an object. */
  of(key: string): Iterable<Selection> {
    return this.#items.get(key)?.in ?? [];
  }

  /** Sets an object's labels, or removes it. */
  set(key: string, labels: Labels | undefined): void {
    const before = this.#items.get(key);
    if (before) this.#byPair.delete(before.pairs, key);
    if (!labels) {
      for (const selection of [...(before?.in ?? [])]) this.#leave(key, before!, selection);
      this.#items.delete(key);
      return;
    }
    const item: Item = { labels, pairs: pairsOf(labels), in: before?.in ?? new Set() };
    this.#items.set(key, item);
    this.#byPair.add(item.pairs, key);
    const matching = new Set<IndexedSelection>();
    const evaluate = (s: IndexedSelection) => {
      if (matches(s.selector, labels)) matching.add(s);
    };
    for (const pair of item.pairs) for (const s of this.#byAnchor.get(pair)) evaluate(s);
    for (const s of this.#unanchored) evaluate(s);
    for (const s of [...item.in]) if (!matching.has(s)) this.#leave(key, item, s);
    for (const s of matching) if (!item.in.has(s)) this.#join(key, item, s);
  }

  #join(key: string, item: Item, selection: IndexedSelection): void {
    selection.members.add(key);
    item.in.add(selection);
    this.#changed(key, selection);
  }
  #leave(key: string, item: Item, selection: IndexedSelection): void {
    selection.members.delete(key);
    item.in.delete(selection);
    this.#changed(key, selection);
  }
}
