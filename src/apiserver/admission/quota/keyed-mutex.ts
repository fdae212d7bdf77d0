/** A FIFO mutex for each key. */
export class KeyedMutex {
  readonly #last = new Map<string, Promise<void>>();

  /** Acquires the key's lock. Resolves with a function that releases it. */
  async take(key: string): Promise<() => void> {
    const before = this.#last.get(key);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#last.set(key, promise);
    await before;
    return () => {
      if (this.#last.get(key) === promise) this.#last.delete(key);
      resolve();
    };
  }
}
