/** Runs a task serially. Calls during a run share a single following run. */
export class CoalescedTask<T> {
  readonly #work: () => Promise<T>;
  #running: Promise<T> | undefined;
  #next: Promise<T> | undefined;

  constructor(work: () => Promise<T>) {
    this.#work = work;
  }

  /** Whether no run is in progress or waiting. */
  get isIdle(): boolean {
    return !this.#running && !this.#next;
  }

  /**
   * Returns the result of a run that starts after this call, never of a run that is already in
   * progress.
   */
  call(): Promise<T> {
    if (!this.#running) return this.#start();
    this.#next ??= this.#running.then(
      () => this.#start(),
      () => this.#start(),
    );
    return this.#next;
  }

  #start(): Promise<T> {
    this.#next = undefined;
    const running = this.#work().finally(() => {
      if (this.#running === running) this.#running = undefined;
    });
    this.#running = running;
    return running;
  }
}
