// Lets the independent parts of a sync go on when one of them fails.

export class Failures {
  readonly #errors: unknown[] = [];

  /** Runs one part. Returns undefined if it fails. */
  async attempt<T>(part: () => Promise<T>): Promise<T | undefined> {
    try {
      return await part();
    } catch (error) {
      this.add(error);
      return undefined;
    }
  }

  get hasAny(): boolean {
    return this.#errors.length > 0;
  }

  add(error: unknown): void {
    this.#errors.push(error);
  }

  /** Call this at the end of the sync, so that the work queue retries it if any part failed. */
  throwFirst(): void {
    if (this.hasAny) throw this.#errors[0];
  }
}
