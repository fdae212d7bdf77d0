// Tracks which entries have been submitted to the disk, and which are durable. Writes are numbered,
// so that completing an old write does not mark entries as durable that were replaced since.

export class WriteTracker {
  #write = 0;
  #done = 0;
  /** The last submitted index, and the last durable one. */
  #submitted: number;
  #durable: number;
  /**
   * In-flight writes, each with the last log index that becomes durable when the write completes.
   */
  #pending: { write: number; index: number }[] = [];

  constructor(index: number) {
    this.#submitted = index;
    this.#durable = index;
  }

  get submittedIndex(): number {
    return this.#submitted;
  }

  get durableIndex(): number {
    return this.#durable;
  }

  /** The number of the newest submitted write. */
  get write(): number {
    return this.#write;
  }

  /** The number of the newest durable write. All earlier ones are durable too. */
  get lastDurableWrite(): number {
    return this.#done;
  }

  /** Registers a write up to this index, and returns its number. */
  submit(index: number): number {
    this.#submitted = index;
    this.#pending.push({ write: ++this.#write, index });
    return this.#write;
  }

  /** Records that the entries from this index on were replaced. */
  truncateFrom(from: number): void {
    const kept = from - 1;
    if (this.#submitted <= kept) return;
    this.#submitted = kept;
    this.#durable = Math.min(this.#durable, kept);
    for (const p of this.#pending) p.index = Math.min(p.index, kept);
  }

  /** Records that all writes up to and including number `write` are durable. */
  markDurable(write: number): void {
    if (write > this.#write)
      throw new RangeError(`write ${write} can't be durable, the newest is ${this.#write}`);
    this.#done = Math.max(this.#done, write);
    let n = 0;
    for (; n < this.#pending.length && this.#pending[n]!.write <= write; n++) {
      this.#durable = Math.max(this.#durable, this.#pending[n]!.index);
    }
    if (n > 0) this.#pending.splice(0, n);
  }
}
