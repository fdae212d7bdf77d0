// Runs large tasks on the calling thread, where no worker can be started. They keep their size
// limits, but cannot be interrupted after a timeout.
import { StatusError } from "../../api/status.ts";
import { errorOutcome } from "./outcome.ts";

export class InlineTasks {
  #running = 0;

  get isBusy(): boolean {
    return this.#running > 0;
  }

  /** @param task does here what the worker does with the message */
  async run(
    _user: string,
    _message: () => unknown,
    task: () => Promise<unknown>,
  ): Promise<unknown> {
    this.#running++;
    try {
      return await task();
    } catch (error) {
      const outcome = errorOutcome(error);
      throw "status" in outcome ? new StatusError(outcome.status) : error;
    } finally {
      this.#running--;
    }
  }
}
