import { Code } from "./types.ts";

const codes = Object.values(Code).filter((c) => typeof c === "number").length;

/** A method's counters. They are plain fields because every call updates them. */
export class MethodStats {
  started = 0;
  /** Calls that ended, by code. */
  readonly handled = new Float64Array(codes);
  received = 0;
  sent = 0;
  /** Message bytes, without framing. */
  receivedBytes = 0;
  sentBytes = 0;
  /** Set if calls are timed. */
  readonly times: CallTimes | undefined;

  constructor(timed = false) {
    this.times = timed ? new CallTimes() : undefined;
  }
}

/** A histogram of call latency. */
export class CallTimes {
  /** The default buckets of grpc-prometheus, in seconds. */
  static readonly BOUNDS = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10] as const;
  /** Non-cumulative counts. The last bucket is +Inf. */
  readonly counts = new Float64Array(CallTimes.BOUNDS.length + 1);
  /** The sum of all latencies, in seconds. */
  sum = 0;
  /** Called with each latency, in seconds. */
  onObserved: ((seconds: number) => void) | undefined;

  observe(seconds: number): void {
    this.onObserved?.(seconds);
    let i = 0;
    while (i < CallTimes.BOUNDS.length && seconds > CallTimes.BOUNDS[i]!) i++;
    this.counts[i]!++;
    this.sum += seconds;
  }
}
