// The leader's pending ReadIndex requests. A round of heartbeats confirms that it was still the
// leader when they arrived (section 6.4 of Ongaro's dissertation).
import type { ReadMode } from "./entry.ts";

export interface ReadRequest {
  readonly from: bigint;
  readonly context: number;
  readonly mode: ReadMode;
}

export class ReadIndexQueue {
  /**
   * The requests that wait for the next round, including those that arrive during the current one.
   */
  #waiting: ReadRequest[] = [];
  #inflight: ReadRequest[] = [];
  #index = 0;
  #round = 0;

  /**
   * The latest ReadIndex round number. Every heartbeat carries this number, so a lost heartbeat
   * does not stall reads.
   */
  get round(): number {
    return this.#round;
  }

  add(request: ReadRequest): void {
    this.#waiting.push(request);
  }

  /** Whether requests are waiting and no round is in flight. */
  get needsRound(): boolean {
    return this.#inflight.length === 0 && this.#waiting.length > 0;
  }

  takeWaiting(): ReadRequest[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    return waiting;
  }

  /** @param commit the read index of this round */
  startRound(commit: number): void {
    this.#round++;
    this.#index = commit;
    this.#inflight = this.takeWaiting();
  }

  /** Returns the requests that are confirmed by a majority's acknowledgement of this round. */
  takeConfirmed(round: number): { index: number; requests: ReadRequest[] } | undefined {
    if (round < this.#round || this.#inflight.length === 0) return undefined;
    const requests = this.#inflight;
    this.#inflight = [];
    return { index: this.#index, requests };
  }
}
