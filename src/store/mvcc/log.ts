// The events since the last compaction, which unsynced watchers read. Revisions have no gaps, so it
// is an array.
import type { Event } from "./types.ts";

export class EventLog {
  /** The revision of the first slot. */
  #first: number;
  /**
   * One slot per revision. Most revisions have a single event, which is stored directly to avoid
   * allocating an array.
   */
  #slots: (Event | readonly Event[])[] = [];

  constructor(first: number) {
    this.#first = first;
  }

  /** The oldest revision in the log, or the next one if it is empty. */
  get firstRevision(): number {
    return this.#first;
  }

  /** The revision after the newest. */
  get nextRevision(): number {
    return this.#first + this.#slots.length;
  }

  push(events: readonly Event[]): void {
    this.#slots.push(events.length === 1 ? events[0]! : events);
  }

  /** Visits the events of one revision in order. */
  visit(revision: number, visit: (event: Event) => void): void {
    const slot = this.#slots[revision - this.#first];
    if (slot === undefined) return;
    if (isMany(slot)) for (const event of slot) visit(event);
    else visit(slot);
  }

  /** Discards the events before `revision`. */
  trim(revision: number): void {
    const drop = Math.min(revision - this.#first, this.#slots.length);
    if (drop <= 0) return;
    this.#slots.splice(0, drop);
    this.#first += drop;
  }
}

const isMany = (slot: Event | readonly Event[]): slot is readonly Event[] => Array.isArray(slot);
