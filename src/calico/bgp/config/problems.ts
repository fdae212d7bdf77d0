/** Collects configuration warnings, so that one invalid resource does not affect the others. */
export class Problems {
  readonly list: string[] = [];

  add(problem: string): void {
    this.list.push(problem);
  }

  /** Returns the result of `make`, or records its error and returns nothing. */
  orSkip<T>(what: string, make: () => T): T[] {
    try {
      return [make()];
    } catch (error) {
      this.add(`${what} is ignored: ${(error as Error).message}`);
      return [];
    }
  }
}
