// The exponential buckets of a native histogram, with the settings of k8s.io/component-base.

/** Observations up to this absolute value count as zero. The default of Prometheus' Go client. */
export const ZERO_THRESHOLD = 2 ** -128;
/** The coarsest schema whose growth factor is at most 1.1. */
const FIRST_SCHEMA = 3;
const MIN_SCHEMA = -4;
const MAX_BUCKETS = 160;

/** Counts by bucket index. Empty buckets are left out. */
export type BucketCounts = Map<number, number>;

function mergedInPairs(counts: BucketCounts): BucketCounts {
  const merged: BucketCounts = new Map();
  for (const [index, count] of counts) {
    const pair = Math.ceil(index / 2);
    merged.set(pair, (merged.get(pair) ?? 0) + count);
  }
  return merged;
}

export class NativeBuckets {
  /**
   * The inclusive upper bound of bucket i is 2^(i / 2^schema). The schema decreases whenever there
   * are too many buckets.
   */
  schema = FIRST_SCHEMA;
  zero = 0;
  positive: BucketCounts = new Map();
  /** The buckets of negative observations, by absolute value. Few histograms have any. */
  negative: BucketCounts | undefined;
  #bucketsPerDoubling = 2 ** FIRST_SCHEMA;

  /** Counts a value `times` times. NaN is not counted in any bucket. */
  observe(value: number, times: number): void {
    if (value > ZERO_THRESHOLD) this.#count(this.positive, value, times);
    else if (value < -ZERO_THRESHOLD) {
      this.negative ??= new Map();
      this.#count(this.negative, -value, times);
    } else if (!Number.isNaN(value)) this.zero += times;
  }

  #count(counts: BucketCounts, magnitude: number, times: number): void {
    // Infinity has the bucket after that of the largest finite number.
    const index =
      Math.min(
        Math.ceil(Math.log2(magnitude) * this.#bucketsPerDoubling),
        1024 * this.#bucketsPerDoubling + 1,
      ) | 0;
    const before = counts.get(index);
    counts.set(index, (before ?? 0) + times);
    if (before === undefined) this.#limit();
  }

  #limit(): void {
    while (
      this.positive.size + (this.negative?.size ?? 0) > MAX_BUCKETS &&
      this.schema > MIN_SCHEMA
    ) {
      this.schema--;
      this.#bucketsPerDoubling /= 2;
      this.positive = mergedInPairs(this.positive);
      this.negative &&= mergedInPairs(this.negative);
    }
  }
}
