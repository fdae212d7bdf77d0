/**
 * A stream's received messages, for one reader. `onTake` gets the cost of each message that is
 * read, for flow control.
 */
export class MessageQueue<T> implements AsyncIterableIterator<T> {
  readonly #items: { value: T; cost: number }[] = [];
  readonly #onTake: (cost: number) => void;
  readonly #onReturn: () => void;
  #waiting: { resolve(result: IteratorResult<T>): void; reject(error: unknown): void } | undefined;
  #end: { error: unknown } | undefined;

  /** @param onReturn called if the reader stops early */
  constructor(onTake: (cost: number) => void, onReturn: () => void) {
    this.#onTake = onTake;
    this.#onReturn = onReturn;
  }

  /** @param cost the message's size on the wire */
  push(value: T, cost: number): void {
    if (this.#end) {
      // The message is dropped, but the peer must still get its credit back.
      this.#onTake(cost);
      return;
    }
    const waiting = this.#waiting;
    if (!waiting) {
      this.#items.push({ value, cost });
      return;
    }
    this.#waiting = undefined;
    this.#onTake(cost);
    waiting.resolve({ value, done: false });
  }

  /** Ends the queue. The reader gets the error, if any, after the buffered messages. */
  end(error?: unknown): void {
    if (this.#end) return;
    this.#end = { error };
    const waiting = this.#waiting;
    this.#waiting = undefined;
    if (!waiting) return;
    if (error === undefined) waiting.resolve({ value: undefined, done: true });
    else waiting.reject(error);
  }

  next(): Promise<IteratorResult<T>> {
    const item = this.#items.shift();
    if (item) {
      this.#onTake(item.cost);
      return Promise.resolve({ value: item.value, done: false });
    }
    if (this.#end) {
      const { error } = this.#end;
      this.#end = { error: undefined };
      return error === undefined
        ? Promise.resolve({ value: undefined, done: true })
        : Promise.reject(error);
    }
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject };
    });
  }

  return(): Promise<IteratorResult<T>> {
    const open = !this.#end;
    for (const { cost } of this.#items.splice(0)) this.#onTake(cost);
    this.end();
    if (open) this.#onReturn();
    return Promise.resolve({ value: undefined, done: true });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
