export type ProbeResult = "success" | "failure";

export interface Thresholds {
  success: number;
  failure: number;
}

/**
 * Counts consecutive probe outcomes against the success and failure thresholds (upstream's prober
 * worker).
 */
export class ProbeCounter {
  readonly #thresholds: Thresholds;
  #last: ProbeResult | undefined;
  #consecutiveCount = 0;
  #result: ProbeResult;

  constructor(thresholds: Thresholds, initial: ProbeResult) {
    this.#thresholds = thresholds;
    this.#result = initial;
  }

  get result(): ProbeResult {
    return this.#result;
  }

  /**
   * Records an outcome. Returns true if its threshold is reached, even if the result is unchanged.
   */
  record(outcome: ProbeResult): boolean {
    this.#consecutiveCount = this.#last === outcome ? this.#consecutiveCount + 1 : 1;
    this.#last = outcome;
    if (this.#consecutiveCount < this.#thresholds[outcome]) return false;
    this.#result = outcome;
    return true;
  }
}
