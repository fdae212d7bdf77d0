/** Enforces the same timeout on many operations with a single timer. */
export class Deadlines<T> {
  readonly #limit: number;
  readonly #onExpired: (operation: T) => void;
  /** Start times, oldest first. That is also the order of expiry. */
  readonly #startTimes = new Map<T, number>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #onEmpty: (() => void) | undefined;

  /**
   * @param limit milliseconds; expiry is detected up to 25% late
   * @param onExpired called once for each expired operation, which is then removed
   */
  constructor(limit: number, onExpired: (operation: T) => void) {
    this.#limit = limit;
    this.#onExpired = onExpired;
  }

  get size(): number {
    return this.#startTimes.size;
  }

  add(operation: T): void {
    this.#startTimes.set(operation, performance.now());
    if (this.#timer) return;
    this.#timer = setInterval(() => this.#sweep(), this.#limit / 4);
    this.#timer.unref?.();
  }

  delete(operation: T): void {
    this.#startTimes.delete(operation);
    if (this.#startTimes.size === 0) this.#onEmpty?.();
  }

  /** Resolves when no operations remain, or after `limit` milliseconds. */
  async waitUntilEmpty(limit: number): Promise<void> {
    if (this.#startTimes.size === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onEmpty = resolve;
    const timer = setTimeout(resolve, limit);
    await promise;
    clearTimeout(timer);
  }

  #sweep(): void {
    const now = performance.now();
    for (const [operation, since] of this.#startTimes) {
      if (now - since < this.#limit) return;
      this.delete(operation);
      this.#onExpired(operation);
    }
    if (this.#startTimes.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
