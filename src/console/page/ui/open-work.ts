// What the user has begun and can come back to: terminals, and edits that are not saved.
import { Shared } from "../client/shared.ts";

export interface OpenWork {
  title: string;
  /** The view that shows it. */
  link: string;
  /** Absent if only its view can end it. */
  close?(): void;
}

/** What is open, by a key that its view chooses. */
export class OpenItems<T extends OpenWork> extends Shared<ReadonlyMap<string, T>> {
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

export interface Draft extends OpenWork {
  text: string;
  /** The object's YAML when the edit began. */
  stored?: string;
}

/** They stay in memory, because a manifest may hold a Secret. */
export const drafts = new OpenItems<Draft>();

export const terminals = new OpenItems<OpenWork>();

/** The result of the last action. */
export const toast = new Shared<{ text: string } | undefined>(undefined);
