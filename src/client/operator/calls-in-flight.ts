// Lets a webhook server stop without failing a call. The API server keeps using its open connections
// to a pod that has left the Service, and does not repeat a call whose connection closes.
import type { ServerResponse } from "node:http";
import { setTimeout as delay } from "node:timers/promises";

/** Milliseconds without a call, after which the API server is unlikely to be about to send one. */
const QUIET_PERIOD = 500;
const MAX_WAIT = 5000;

export class CallsInFlight {
  readonly #responses = new Set<ServerResponse>();
  #lastEnd = Number.NEGATIVE_INFINITY;
  #isEnding = false;

  add(response: ServerResponse): void {
    if (this.#isEnding) response.setHeader("connection", "close");
    this.#responses.add(response);
    response.once("close", () => {
      this.#responses.delete(response);
      this.#lastEnd = performance.now();
    });
  }

  /** Asks each caller to close its connection after the answer, and waits until the calls stop. */
  async end(): Promise<void> {
    this.#isEnding = true;
    for (const response of this.#responses)
      if (!response.headersSent) response.setHeader("connection", "close");
    const deadline = performance.now() + MAX_WAIT;
    while (this.#isBusy && performance.now() < deadline) await delay(QUIET_PERIOD / 10);
  }

  get #isBusy(): boolean {
    return this.#responses.size > 0 || performance.now() - this.#lastEnd < QUIET_PERIOD;
  }
}
