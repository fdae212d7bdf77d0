// Queues queries fairly by source while they wait for the main thread, which the API server and the
// kubelet share.

/** Queries handled in one turn of the event loop. */
export const BATCH_SIZE = 64;
const CAPACITY = 4096;

/**
 * A bounded queue that serves its sources round-robin. When full, it drops the newest item of the
 * source with the most items.
 */
export class FairQueue<T> {
  readonly #capacity: number;
  /** Each source's non-empty queue, in the order in which they are served next. */
  readonly #queues = new Map<string, T[]>();
  /**
   * The longest queue, updated only on push. It can be stale after `dequeue`, but a flooding
   * source's next push corrects it.
   */
  #longest: { source: string; items: T[] } | undefined;
  #size = 0;

  constructor(capacity = CAPACITY) {
    this.#capacity = capacity;
  }

  get size(): number {
    return this.#size;
  }

  /** @returns the item that was dropped, if the queue was full */
  push(source: string, item: T): T | undefined {
    const items = this.#queues.get(source) ?? [];
    if (items.push(item) === 1) this.#queues.set(source, items);
    if (items.length >= (this.#longest?.items.length ?? 0)) this.#longest = { source, items };
    if (this.#size < this.#capacity) {
      this.#size++;
      return undefined;
    }
    const longest = this.#longest!;
    if (longest.items.length === 1) this.#queues.delete(longest.source);
    return longest.items.pop();
  }

  dequeue(count: number): T[] {
    const batch: T[] = [];
    // A Map iterator also visits re-inserted entries, so this loop cycles through the sources until
    // the batch is full.
    for (const [source, items] of this.#queues) {
      if (batch.length === count) break;
      batch.push(items.shift()!);
      this.#queues.delete(source);
      if (items.length > 0) this.#queues.set(source, items);
    }
    this.#size -= batch.length;
    return batch;
  }
}

/** Handles up to BATCH_SIZE items in each turn of the event loop, and queues the rest fairly. */
export class FairScheduler<T> {
  readonly #waiting = new FairQueue<T>();
  readonly #handle: (item: T) => void;
  #handled = 0;

  constructor(handle: (item: T) => void) {
    this.#handle = handle;
  }

  /** @returns the item that was dropped, if too many were waiting */
  submit(source: string, item: T): T | undefined {
    if (this.#handled >= BATCH_SIZE) return this.#waiting.push(source, item);
    if (this.#handled++ === 0) setImmediate(() => this.#nextTurn());
    this.#handle(item);
    return undefined;
  }

  #nextTurn(): void {
    const items = this.#waiting.dequeue(BATCH_SIZE);
    this.#handled = items.length;
    if (items.length > 0) setImmediate(() => this.#nextTurn());
    for (const item of items) this.#handle(item);
  }
}
