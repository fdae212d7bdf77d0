// The in-memory log: a base position, which the state machine has applied, and the entries after
// it.
import type { Entry, Position } from "./entry.ts";

/** The per-entry overhead in bytes, so that limits also bound empty entries. */
const OVERHEAD = 32;

export const bytesOf = (entry: Entry): number => entry.data.length + OVERHEAD;

export class Log {
  #base: Position;
  #entries: Entry[];
  #bytes = 0;

  constructor(base: Position, entries: readonly Entry[]) {
    this.#base = { index: base.index, term: base.term };
    this.#entries = [...entries];
    for (const [i, e] of entries.entries()) {
      if (e.index !== base.index + 1 + i)
        throw new RangeError(`entry ${e.index} of a log stands at ${base.index + 1 + i}`);
      this.#bytes += bytesOf(e);
    }
  }

  /** The position before the first entry that is in memory. */
  get base(): Position {
    return this.#base;
  }

  get last(): number {
    return this.#base.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#base.term;
  }

  /** The accounted size of the entries in memory. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns undefined for an index before the base or after the end. */
  termAt(index: number): number | undefined {
    const at = index - this.#base.index - 1;
    if (at < 0) return at === -1 ? this.#base.term : undefined;
    return this.#entries[at]?.term;
  }

  has({ index, term }: Position): boolean {
    return this.termAt(index) === term;
  }

  /** The entry at an index in memory. */
  at(index: number): Entry {
    const entry = this.#entries[index - this.#base.index - 1];
    if (!entry)
      throw new RangeError(
        `entry ${index} is not in memory, which holds those after ${this.#base.index} up to ${this.last}`,
      );
    return entry;
  }

  /**
   * Whether a log with this last entry is at least as up-to-date as this one (section 5.4.1 of the
   * Raft paper).
   */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.last);
  }

  append(entry: Entry): void {
    this.#entries.push(entry);
    this.#bytes += bytesOf(entry);
  }

  /**
   * Appends a leader's entries, and truncates conflicting ones. Matching entries stay, because a
   * delayed message must not remove newer entries.
   *
   * @returns the first new index, or undefined if there is none
   * @throws RangeError if a committed entry conflicts
   */
  merge(entries: readonly Entry[], commit: number): number | undefined {
    const firstNew = entries.findIndex((e) => !this.has(e));
    if (firstNew < 0) return undefined;
    const from = entries[firstNew]!.index;
    if (from <= commit)
      throw new RangeError(`a leader contradicts entry ${from}, and ${commit} are committed`);
    this.truncate(from);
    for (let i = firstNew; i < entries.length; i++) this.append(entries[i]!);
    return from;
  }

  /** Removes the entries starting at index `from`. */
  truncate(from: number): void {
    if (from <= this.#base.index)
      throw new RangeError(`entry ${from} is in the state already and can't be taken back`);
    for (const e of this.#entries.splice(from - this.#base.index - 1)) this.#bytes -= bytesOf(e);
  }

  /**
   * Returns the entries from `from` to `to` that fit the size limit, but at least one if any
   * exists.
   */
  slice(from: number, to: number, maxBytes = Infinity): Entry[] {
    const start = from - this.#base.index - 1;
    const end = Math.min(to - this.#base.index, this.#entries.length);
    if (maxBytes === Infinity) return this.#entries.slice(start, end);
    let n = start;
    for (let bytes = 0; n < end; n++) {
      bytes += bytesOf(this.#entries[n]!);
      if (bytes > maxBytes && n > start) break;
    }
    return this.#entries.slice(start, n);
  }

  /**
   * Returns the last local position with index <= `index` and term <= `term`: the latest point
   * where the peer's log can match.
   */
  findConflictByTerm(index: number, term: number): Position {
    let at = Math.min(index, this.last);
    for (; at > this.#base.index; at--) {
      const localTerm = this.termAt(at)!;
      if (localTerm <= term) return { index: at, term: localTerm };
    }
    return at === this.#base.index ? this.#base : { index: at, term: 0 };
  }

  /** Discards the entries up to and including `index`, which becomes the log's base position. */
  compact(index: number): void {
    const count = index - this.#base.index;
    if (count <= 0) return;
    const term = this.at(index).term;
    const dropped = this.#entries.splice(0, count);
    for (const e of dropped) this.#bytes -= bytesOf(e);
    this.#base = { index, term };
  }

  /** Empties the log after a snapshot. */
  reset(base: Position): void {
    this.#base = { index: base.index, term: base.term };
    this.#entries = [];
    this.#bytes = 0;
  }
}
