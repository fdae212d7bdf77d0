// Divides the server's seats among priority levels: each gets the same fraction of its target,
// within its bounds (k8s.io/apiserver/pkg/util/flowcontrol/conc_alloc.go).

export interface SeatRequest {
  readonly target: number;
  readonly lowerBound: number;
  readonly upperBound: number;
}

/** Targets are positive, so that an idle level also gets spare seats. */
const MIN_TARGET = 0.001;
/** Bisection steps, enough for a precision of whole seats. */
const STEPS = 60;

export interface Allocation {
  readonly seats: readonly number[];
  /** The fraction of its target that an unconstrained level gets. */
  readonly fairFraction: number;
}

/** @param sum total seats, between the sums of the lower and upper bounds */
export function allocate(sum: number, requests: readonly SeatRequest[]): Allocation {
  const at = (fraction: number) =>
    requests.map(({ target, lowerBound, upperBound }) =>
      Math.min(upperBound, Math.max(lowerBound, fraction * Math.max(target, MIN_TARGET))),
    );
  let [low, high] = [
    0,
    Math.max(
      0,
      ...requests.map(({ target, upperBound }) => upperBound / Math.max(target, MIN_TARGET)),
    ),
  ];
  for (let i = 0; i < STEPS; i++) {
    const middle = (low + high) / 2;
    if (at(middle).reduce((a, b) => a + b, 0) < sum) low = middle;
    else high = middle;
  }
  return { seats: at(high), fairFraction: high };
}
