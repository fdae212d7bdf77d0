// Work in progress that survives navigation: terminals and unsaved edits.
import { SharedState } from "../client/shared.ts";

export interface DockItem {
  title: string;
  /** The URL of the view that shows the item. */
  link: string;
  /** Closes the item. Absent if only its view can close it. */
  close?(): void;
}

/** The open items, by a key that each item's view chooses. */
export class DockItems<T extends DockItem> extends SharedState<ReadonlyMap<string, T>> {
  constructor() {
    super(new Map());
  }

  /** Adds or replaces an item, or removes it. */
  put(key: string, item: T | undefined): void {
    const all = new Map(this.value);
    if (item) all.set(key, item);
    else if (!all.delete(key)) return;
    this.set(all);
  }
}

export interface Draft extends DockItem {
  text: string;
  /** The object's YAML when the edit began. */
  baseYaml?: string;
}

/** Drafts are kept only in memory, because a manifest may hold a Secret. */
export const drafts = new DockItems<Draft>();

export const terminals = new DockItems<DockItem>();

/** The result of the last action. */
export const toast = new SharedState<{ text: string } | undefined>(undefined);
