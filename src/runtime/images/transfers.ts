// Tracks running pulls and imports for progress reporting.

export interface Transfer {
  /** The image's name. */
  name: string;
  /** Bytes of its layers, as they are stored in the registry or the archive. */
  done: number;
  total: number;
}

export class Transfers {
  readonly #running = new Set<() => Transfer>();

  /** Lists a transfer until the result is disposed of. */
  track(current: () => Transfer): Disposable {
    this.#running.add(current);
    return { [Symbol.dispose]: () => void this.#running.delete(current) };
  }

  list(): Transfer[] {
    return [...this.#running].map((current) => current());
  }
}
