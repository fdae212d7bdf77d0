// An event queue in virtual time. Events with equal times run in the order of scheduling.
import { Heap } from "../../../platform/heap.ts";

interface ScheduledEvent {
  at: number;
  order: number;
  run: () => void;
}

const before = (a: ScheduledEvent, b: ScheduledEvent) =>
  a.at < b.at || (a.at === b.at && a.order < b.order);

export class Schedule {
  #now = 0;
  #order = 0;
  readonly #heap = new Heap<ScheduledEvent>(before);

  /** Milliseconds since the start. */
  get now(): number {
    return this.#now;
  }

  /** @param delay milliseconds from now */
  after(delay: number, run: () => void): void {
    this.#heap.push({ at: this.#now + delay, order: this.#order++, run });
  }

  /**
   * Runs events until this time, or until `done` returns true. Returns false if the time limit was
   * reached first.
   */
  run(until: number, done: () => boolean = () => false): boolean {
    while (!done()) {
      const first = this.#heap.peek();
      if (!first || first.at > until) {
        this.#now = until;
        return false;
      }
      this.#heap.pop();
      this.#now = first.at;
      first.run();
    }
    return true;
  }
}
