// Exponential backoff with jitter (k8s.io/apimachinery/pkg/util/wait.Backoff).

export interface BackoffOptions {
  /** The first delay, in milliseconds. */
  initial: number;
  /** The longest delay before jitter, in milliseconds. */
  max: number;
  /** Multiplies the delay after each failure. Defaults to 2. */
  factor?: number;
  /** 0.5 adds up to half of the delay at random. Defaults to 0. */
  jitter?: number;
}

/** The delays of client-go's reflector between failed lists and watches. */
export const reflectorBackoff: BackoffOptions = { initial: 800, max: 30_000, jitter: 1 };

/**
 * Returns the next delay in milliseconds, given the number of retries so far. For callers that
 * count failures themselves.
 */
export const backoffDelay = (
  { initial, max, factor = 2, jitter = 0 }: BackoffOptions,
  retries: number,
): number => Math.min(max, initial * factor ** retries) * (1 + jitter * Math.random());

export class Backoff {
  readonly #options: BackoffOptions;
  #retries = 0;

  constructor(options: BackoffOptions) {
    this.#options = options;
  }

  /** Returns the milliseconds to wait now, and lengthens the next delay. */
  readonly next = (): number => backoffDelay(this.#options, this.#retries++);

  reset(): void {
    this.#retries = 0;
  }
}
