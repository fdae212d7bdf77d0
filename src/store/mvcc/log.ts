// The events since the last compaction, which unsynced watchers read. Revisions have no gaps, so it
// is a sequence of arrays. With one array, every garbage collection would scan the whole log.
import type { Event } from "./types.ts";

/**
 * One revision. Most have a single event, which is stored directly to avoid allocating an array.
 */
type Slot = Event | readonly Event[];

const CHUNK_SLOTS = 4096;

export class EventLog {
  /** The revision of the first chunk's first slot. */
  #base: number;
  /** The oldest revision. The slots before it are empty. */
  #first: number;
  #next: number;
  /** All but the last are full. */
  readonly #chunks: (Slot | undefined)[][] = [];

  constructor(first: number) {
    this.#base = first;
    this.#first = first;
    this.#next = first;
  }

  /** The oldest revision in the log, or the next one if it is empty. */
  get firstRevision(): number {
    return this.#first;
  }

  /** The revision after the newest. */
  get nextRevision(): number {
    return this.#next;
  }

  push(events: readonly Event[]): void {
    if ((this.#next - this.#base) % CHUNK_SLOTS === 0) this.#chunks.push([]);
    this.#chunks.at(-1)!.push(events.length === 1 ? events[0]! : events);
    this.#next++;
  }

  /** Visits the events of one revision in order. */
  visit(revision: number, visit: (event: Event) => void): void {
    if (revision < this.#first || revision >= this.#next) return;
    const at = revision - this.#base;
    const slot = this.#chunks[Math.floor(at / CHUNK_SLOTS)]![at % CHUNK_SLOTS]!;
    if (isMany(slot)) for (const event of slot) visit(event);
    else visit(slot);
  }

  /** Discards the events before `revision`. */
  trim(revision: number): void {
    const end = Math.min(revision, this.#next);
    while (this.#first < end) {
      this.#chunks[0]![this.#first - this.#base] = undefined;
      this.#first++;
      if (this.#first - this.#base < CHUNK_SLOTS) continue;
      this.#chunks.shift();
      this.#base = this.#first;
    }
  }
}

const isMany = (slot: Slot): slot is readonly Event[] => Array.isArray(slot);
