// Tracks which objects each selector matches, like Felix's label index. Where possible, a selector
// is only evaluated against objects that have one of its labels.
import {
  format,
  indexKeysOf,
  type Labels,
  labelIndexKey,
  matches,
  type Selector,
} from "../../../api/rules/calico-selector.ts";

export interface Selection {
  readonly id: string;
  readonly selector: Selector;
  /** The keys of the objects that the selector matches. */
  readonly members: ReadonlySet<string>;
}

interface IndexedSelection extends Selection {
  readonly members: Set<string>;
  readonly indexKeys: readonly string[] | undefined;
  refCount: number;
}

interface Item {
  readonly labels: Labels;
  /** The object's keys in the label index. */
  readonly pairs: readonly string[];
  readonly selections: Set<IndexedSelection>;
}

/** A multimap. */
class Index<T> {
  readonly #sets = new Map<string, Set<T>>();
  get(key: string): ReadonlySet<T> {
    return this.#sets.get(key) ?? new Set();
  }
  add(keys: readonly string[], value: T): void {
    for (const key of keys) this.#sets.getOrInsertComputed(key, () => new Set()).add(value);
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
  Object.entries(Object.assign({}, ...[...labels].reverse()) as Record<string, string>).map(
    ([k, v]) => labelIndexKey(k, v),
  );

export class LabelIndex {
  /** Called when an object enters or leaves a selection. */
  readonly #onMatchChange: (item: string, selection: Selection) => void;
  readonly #selections = new Map<string, IndexedSelection>();
  readonly #byIndexKey = new Index<IndexedSelection>();
  readonly #unindexed = new Set<IndexedSelection>();
  readonly #items = new Map<string, Item>();
  readonly #byPair = new Index<string>();

  constructor(changed: (item: string, selection: Selection) => void) {
    this.#onMatchChange = changed;
  }

  get size(): number {
    return this.#selections.size;
  }

  /** Adds a reference to a selector. */
  addSelector(selector: Selector): Selection {
    const id = format(selector);
    const before = this.#selections.get(id);
    if (before) {
      before.refCount++;
      return before;
    }
    const indexKeys = indexKeysOf(selector);
    const selection: IndexedSelection = {
      id,
      selector,
      members: new Set(),
      indexKeys,
      refCount: 1,
    };
    this.#selections.set(id, selection);
    if (indexKeys) this.#byIndexKey.add(indexKeys, selection);
    else this.#unindexed.add(selection);
    const candidates = indexKeys
      ? new Set(indexKeys.flatMap((a) => [...this.#byPair.get(a)]))
      : this.#items.keys();
    for (const key of candidates) {
      const item = this.#items.get(key)!;
      if (matches(selector, item.labels)) this.#join(key, item, selection);
    }
    return selection;
  }

  /** Releases a reference. */
  removeSelector(selection: Selection): void {
    const indexed = this.#selections.get(selection.id)!;
    if (--indexed.refCount > 0) return;
    this.#selections.delete(indexed.id);
    if (indexed.indexKeys) this.#byIndexKey.delete(indexed.indexKeys, indexed);
    else this.#unindexed.delete(indexed);
    for (const key of [...indexed.members]) this.#leave(key, this.#items.get(key)!, indexed);
  }

  /** Returns the selections that contain an object. */
  selectionsOf(key: string): Iterable<Selection> {
    return this.#items.get(key)?.selections ?? [];
  }

  /** Sets an object's labels, or removes it. */
  set(key: string, labels: Labels | undefined): void {
    const before = this.#items.get(key);
    if (before) this.#byPair.delete(before.pairs, key);
    if (!labels) {
      for (const selection of [...(before?.selections ?? [])]) this.#leave(key, before!, selection);
      this.#items.delete(key);
      return;
    }
    const item: Item = {
      labels,
      pairs: pairsOf(labels),
      selections: before?.selections ?? new Set(),
    };
    this.#items.set(key, item);
    this.#byPair.add(item.pairs, key);
    const matching = new Set<IndexedSelection>();
    const evaluate = (s: IndexedSelection) => {
      if (matches(s.selector, labels)) matching.add(s);
    };
    for (const pair of item.pairs) for (const s of this.#byIndexKey.get(pair)) evaluate(s);
    for (const s of this.#unindexed) evaluate(s);
    for (const s of [...item.selections]) if (!matching.has(s)) this.#leave(key, item, s);
    for (const s of matching) if (!item.selections.has(s)) this.#join(key, item, s);
  }

  #join(key: string, item: Item, selection: IndexedSelection): void {
    selection.members.add(key);
    item.selections.add(selection);
    this.#onMatchChange(key, selection);
  }
  #leave(key: string, item: Item, selection: IndexedSelection): void {
    selection.members.delete(key);
    item.selections.delete(selection);
    this.#onMatchChange(key, selection);
  }
}
