// Decides which of a recorder's Events are written next, and how many at once.

/** The memory for Events that are not written yet. About 50,000 usual ones fit. */
export const MAX_QUEUED_BYTES = 64 * 2 ** 20;
/** The concurrent writes without a backlog, and while the API server fails. */
export const MIN_WRITES = 16;
/** A backlog gets one concurrent write for this many Events. */
const EVENTS_PER_WRITE = 8;

export interface QueuedEvent<T> {
  /** Identifies the object that the Event is about. */
  readonly object: string;
  readonly bytes: number;
  readonly value: T;
  /** The same object's next Event. */
  next: QueuedEvent<T> | undefined;
}

/**
 * Events compete for the API server with the writes that cause them. With a fixed concurrency, they
 * would fall ever further behind a producer that has more. So their concurrency grows with the
 * backlog, until they get enough of the server to keep pace. No producer ever waits for an Event.
 *
 * One object's Events are written in order, so that the patch that increments an Event's count is
 * never sent before the Event exists.
 */
export class EventQueue<T> {
  /** Each object's newest Event, until it is done. */
  readonly #newest = new Map<string, QueuedEvent<T>>();
  /** The Events that wait for no earlier one. */
  readonly #ready: QueuedEvent<T>[] = [];
  #size = 0;
  #bytes = 0;
  #writes = 0;
  #maxWrites = MIN_WRITES;

  /** The Events that wait or are being written. */
  get size(): number {
    return this.#size;
  }

  /** Returns false if the Event does not fit. */
  add(object: string, bytes: number, value: T): boolean {
    if (this.#bytes + bytes > MAX_QUEUED_BYTES) return false;
    this.#size++;
    this.#bytes += bytes;
    const event: QueuedEvent<T> = { object, bytes, value, next: undefined };
    const previous = this.#newest.get(object);
    if (previous) previous.next = event;
    else this.#ready.push(event);
    this.#newest.set(object, event);
    return true;
  }

  /** Returns an Event that may be written now. The caller must pass it to `done`. */
  take(): QueuedEvent<T> | undefined {
    if (this.#writes >= this.#maxWrites) return undefined;
    const event = this.#ready.shift();
    if (event) this.#writes++;
    return event;
  }

  /** @param isServed false if the server was unreachable or overloaded, and so needs less load */
  done(event: QueuedEvent<T>, isServed: boolean): void {
    this.#writes--;
    this.#size--;
    this.#bytes -= event.bytes;
    if (event.next) this.#ready.push(event.next);
    else this.#newest.delete(event.object);
    this.#maxWrites = Math.max(MIN_WRITES, isServed ? this.#size / EVENTS_PER_WRITE : 0);
  }
}
