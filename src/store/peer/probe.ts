/** In milliseconds, as in etcd. */
const INTERVAL = 5000;

/** Measures a peer's round-trip time periodically. Failures are ignored. */
export class Probe {
  readonly #ping: () => Promise<unknown>;
  readonly #onRoundTrip: (seconds: number) => void;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #inflight = false;

  constructor(ping: () => Promise<unknown>, onRoundTrip: (seconds: number) => void) {
    this.#ping = ping;
    this.#onRoundTrip = onRoundTrip;
  }

  start(): void {
    clearInterval(this.#timer);
    this.#timer = setInterval(() => this.#probeOnce(), INTERVAL);
    this.#timer.unref();
    this.#probeOnce();
  }

  stop(): void {
    clearInterval(this.#timer);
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
