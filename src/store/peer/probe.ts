import { type Clock, every, type Timer, UNREF } from "../../platform/time/clock.ts";

/** In milliseconds, as in etcd. */
const INTERVAL = 5000;

/** Measures a peer's round-trip time periodically. Failures are ignored. */
export class Probe {
  readonly #clock: Clock;
  readonly #ping: () => Promise<unknown>;
  readonly #onRoundTrip: (seconds: number) => void;
  #timer: Timer | undefined;
  #inflight = false;

  constructor(ping: () => Promise<unknown>, onRoundTrip: (seconds: number) => void, clock: Clock) {
    this.#clock = clock;
    this.#ping = ping;
    this.#onRoundTrip = onRoundTrip;
  }

  start(): void {
    this.#timer?.cancel();
    this.#timer = every(this.#clock, INTERVAL, () => this.#probeOnce(), UNREF);
    this.#probeOnce();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  async #probeOnce(): Promise<void> {
    if (this.#inflight) return;
    this.#inflight = true;
    const start = performance.now();
    const answered = await this.#ping().then(
      () => true,
      () => false,
    );
    this.#inflight = false;
    if (answered) this.#onRoundTrip((performance.now() - start) / 1000);
  }
}
