// Detects when the event loop stalls, and which request it was working on. A stall is detected when
// a periodic timer fires late. Handlers call `mark` whenever they start or resume a request, and
// the stall is attributed to the request that ran longest between two marks since the previous
// tick.

import { logger } from "../../platform/log.ts";
import { MetricSet } from "../../platform/metrics.ts";
import { cpuMilliseconds } from "../../platform/process-info.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import type { RequestLabels } from "./metrics.ts";

const log = logger("kube-apiserver");

/** The tick interval, and the shortest delay that counts as a stall, in milliseconds. */
export const TICK = 100;
/**
 * Stalls of this many milliseconds are logged even if little CPU was used, as with a blocking
 * syscall or an overloaded machine.
 */
const LONG_DELAY = 2000;
const LOG_INTERVAL = 10_000;

/** Describes a request; called only if it caused a stall. */
export type DescribeRequest = () => {
  readonly labels: Pick<RequestLabels, "verb" | "group" | "resource">;
  readonly path: string;
  readonly user: string;
};

export class StallMonitor {
  readonly #set = new MetricSet();
  readonly #stalls = this.#set.histogram(
    "kubun_event_loop_stall_seconds",
    "Delays of the event loop of 100 ms or more, by the request that was being handled. The labels are empty for other causes.",
    [0.25, 0.5, 1, 2.5, 5, 10, 30],
  );
  readonly #clock: Pick<Clock, "elapsed">;
  readonly #cpuTime: () => number;
  #timer: ReturnType<typeof setInterval> | undefined;
  #tick = { at: 0, cpu: 0 };
  #current: DescribeRequest | undefined;
  #since = 0;
  #longest: { cause: DescribeRequest | undefined; duration: number } = {
    cause: undefined,
    duration: 0,
  };
  #lastLoggedAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "elapsed"> = realClock, cpu: () => number = cpuMilliseconds) {
    this.#clock = clock;
    this.#cpuTime = cpu;
  }

  start(): void {
    this.#since = this.#clock.elapsed();
    this.#tick = { at: this.#since, cpu: this.#cpuTime() };
    this.#timer = setInterval(() => this.tick(), TICK);
    this.#timer.unref?.();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Records the request that the thread works on from now on, or undefined for other work. */
  mark(cause: DescribeRequest | undefined): void {
    const now = this.#clock.elapsed();
    if (now - this.#since > this.#longest.duration)
      this.#longest = { cause: this.#current, duration: now - this.#since };
    this.#current = cause;
    this.#since = now;
  }

  tick(): void {
    this.mark(this.#current);
    const [before, now] = [this.#tick, { at: this.#since, cpu: this.#cpuTime() }];
    const suspect = this.#longest.cause;
    this.#tick = now;
    this.#longest = { cause: undefined, duration: 0 };
    const [delay, cpu] = [now.at - before.at - TICK, now.cpu - before.cpu];
    if (delay < TICK) return;
    const cause = suspect?.();
    const { verb = "", group = "", resource = "" } = cause?.labels ?? {};
    this.#stalls.observe(delay / 1000, { verb, group, resource });
    if ((cpu < 2 * TICK && delay < LONG_DELAY) || now.at - this.#lastLoggedAt < LOG_INTERVAL)
      return;
    this.#lastLoggedAt = now.at;
    const during = cause
      ? { verb, path: cause.path, user: cause.user }
      : { cause: "not an API request" };
    log.warn("Event loop stalled", {
      milliseconds: Math.round(delay),
      cpuMilliseconds: Math.round(cpu),
      ...during,
    });
  }

  deleteResourceSeries(labels: Pick<RequestLabels, "group" | "resource">): void {
    this.#set.delete(labels);
  }

  /** In Prometheus' text format. */
  metrics(): string {
    return this.#set.text();
  }
}
