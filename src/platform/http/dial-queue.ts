// Limits concurrent connection attempts to a server. A thousand TLS handshakes at once overflow its
// listen backlog, and on a busy machine all time out together.
import { unlessAborted } from "../time/wait.ts";

export const MAX_DIALING = 32;

export class DialQueue {
  readonly #waiting = new Set<() => void>();
  #dialing = 0;

  /** Calls `dial` once a slot is free. */
  async run<T>(dial: () => Promise<T>, signal: AbortSignal | null | undefined): Promise<T> {
    const { promise, resolve: start } = Promise.withResolvers<void>();
    try {
      if (this.#dialing < MAX_DIALING) this.#dialing++;
      else {
        this.#waiting.add(start);
        await unlessAborted(promise, signal);
      }
      return await dial();
    } finally {
      // A request that is still waiting has no slot to pass on.
      if (!this.#waiting.delete(start)) this.#passOn();
    }
  }

  #passOn(): void {
    const [next] = this.#waiting;
    if (!next) return void this.#dialing--;
    this.#waiting.delete(next);
    next();
  }
}
