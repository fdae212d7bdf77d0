/** Collects configuration warnings, so that one invalid resource does not affect the others. */
export class ConfigWarnings {
  readonly list: string[] = [];

  add(problem: string): void {
    this.list.push(problem);
  }

  /**
   * Returns `[make()]`. If `make` throws, records the error as a warning and returns an empty
   * array.
   */
  skipOnError<T>(what: string, make: () => T): T[] {
    try {
      return [make()];
    } catch (error) {
      this.add(`${what} is ignored: ${(error as Error).message}`);
      return [];
    }
  }
}
