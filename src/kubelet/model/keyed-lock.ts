/** Runs operations that share a key one at a time, in the order of their calls. */
export class KeyedLock {
  readonly #last = new Map<string, Promise<void>>();

  async run<T>(keys: readonly string[], operation: () => Promise<T>): Promise<T> {
    const { promise: released, resolve } = Promise.withResolvers<void>();
    const earlier = keys.map((key) => this.#last.get(key));
    for (const key of keys) this.#last.set(key, released);
    try {
      await Promise.all(earlier);
      return await operation();
    } finally {
      for (const key of keys) if (this.#last.get(key) === released) this.#last.delete(key);
      resolve();
    }
  }
}
