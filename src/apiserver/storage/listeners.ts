// Indexes change listeners by namespace and by field or label value, so that dispatch visits only
// matching listeners.
import type { WatchCacheEvent } from "./entry.ts";
import type { IndexFunc, IndexTerm } from "./indexes.ts";

export type Listener = (change: WatchCacheEvent) => void;

/** Selects the changes for a listener. An empty filter matches all. */
export interface ChangeFilter {
  readonly namespace?: string;
  /** Matches objects that have this value before or after the change. */
  readonly indexTerm?: IndexTerm;
}

interface Group {
  readonly indexFunc: IndexFunc;
  readonly byValue: Map<string, Set<Listener>>;
}

const everything: IndexTerm = { name: "", indexFunc: () => "", value: "" };

export class Listeners {
  /** Listeners by namespace ("" for all namespaces), and then by index name. */
  readonly #groups = new Map<string, Map<string, Group>>();

  /** Returns a function that removes the listener. */
  add(listener: Listener, { namespace = "", indexTerm = everything }: ChangeFilter): () => void {
    const { name, indexFunc, value } = indexTerm;
    const groups = this.#groups.get(namespace) ?? new Map<string, Group>();
    this.#groups.set(namespace, groups);
    const group = groups.get(name) ?? { indexFunc, byValue: new Map<string, Set<Listener>>() };
    groups.set(name, group);
    const set = group.byValue.get(value) ?? new Set();
    group.byValue.set(value, set);
    set.add(listener);
    return () => {
      if (!set.delete(listener) || set.size > 0) return;
      group.byValue.delete(value);
      if (group.byValue.size === 0) groups.delete(name);
      if (groups.size === 0) this.#groups.delete(namespace);
    };
  }

  dispatch(change: WatchCacheEvent): void {
    this.#notify(change, "");
    const { namespace } = change.entry.object.metadata;
    if (namespace) this.#notify(change, namespace);
  }

  #notify(change: WatchCacheEvent, namespace: string): void {
    const groups = this.#groups.get(namespace);
    if (!groups) return;
    const { entry, before } = change;
    for (const { indexFunc, byValue } of groups.values()) {
      const newValue = indexFunc(entry);
      const oldValue = before ? indexFunc(before) : newValue;
      for (const listener of (newValue !== undefined && byValue.get(newValue)) || [])
        listener(change);
      if (oldValue !== newValue)
        for (const listener of (oldValue !== undefined && byValue.get(oldValue)) || [])
          listener(change);
    }
  }
}
