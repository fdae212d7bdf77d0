// The events since the last compaction, which unsynced watchers read. Revisions have no gaps, so it
// is an array.
import type { Event } from "./types.ts";

export class EventLog {
  /** The revision of the first slot. */
  #base: number;
  /** The oldest revision. The slots before it are empty. */
  #first: number;
  /**
   * One slot per revision. Most revisions have a single event, which is stored directly to avoid
   * allocating an array.
   */
  #slots: (Event | readonly Event[] | undefined)[] = [];

  constructor(first: number) {
    this.#base = first;
    this.#first = first;
  }

  /** The oldest revision in the log, or the next one if it is empty. */
  get firstRevision(): number {
    return this.#first;
  }

  /** The revision after the newest. */
  get nextRevision(): number {
    return this.#base + this.#slots.length;
  }

  push(events: readonly Event[]): void {
    this.#slots.push(events.length === 1 ? events[0]! : events);
  }

  /** Visits the events of one revision in order. */
  visit(revision: number, visit: (event: Event) => void): void {
    const slot = this.#slots[revision - this.#base];
    if (slot === undefined) return;
    if (isMany(slot)) for (const event of slot) visit(event);
    else visit(slot);
  }

  /** Discards the events before `revision`. */
  trim(revision: number): void {
    const end = Math.min(revision, this.nextRevision);
    for (; this.#first < end; this.#first++) this.#slots[this.#first - this.#base] = undefined;
    // Moving the rest after each step of a compaction would cost the square of the log's length.
    const empty = this.#first - this.#base;
    if (2 * empty < this.#slots.length) return;
    this.#slots = this.#slots.slice(empty);
    this.#base = this.#first;
  }
}

const isMany = (slot: Event | readonly Event[]): slot is readonly Event[] => Array.isArray(slot);
