// Tracks running pulls and imports for progress reporting.

export interface Transfer {
  /** The image's name. */
  name: string;
  /**
   * The transferred and total bytes of the image's missing layers, measured before decompression.
   */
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
