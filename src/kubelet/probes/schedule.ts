// When one probe of one container runs, and whether its failure counts. A probe is due when
// upstream's prober usually runs it. Early probes shorten the wait for a success, and their failures
// are ignored. Their successes decide only what a later probe can take back.
//
// A readiness probe with initialDelaySeconds 1 and periodSeconds 10, whose server stays unready:
//
//    0.0 s  startedAt
//    0.1 s  reportedAt
//    1.0 s  notBefore, and the first earlyAt; retries follow
//    2.1 s  earlyUntil, untilReadyAt and the first dueAt: this failure is the first to count
//   12.1 s  the next dueAt

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { ProbeOutcome } from "./outcome.ts";

export type ProbeType = "Startup" | "Readiness" | "Liveness";

/** Milliseconds on the monotonic clock. */
export interface ContainerTimes {
  startedAt: number;
  /** When the pod's status first showed it as running, which is after its postStart hook. */
  reportedAt: number;
  /** When the startup probe that it has passed was due. */
  startupDueAt?: number;
  /** See `waitsForDueStartup`. */
  waitsForDueStartup?: boolean;
}

/** Milliseconds that upstream takes to see a container run: its relist period. */
const RELIST_PERIOD = 1000;
/**
 * Milliseconds for which a new container gets early probes. Upstream's extra readiness probes come
 * with the syncs after a start, and end as soon. Later ones would let a rollout finish whose pods
 * crash within their first period.
 */
const EARLY_PERIOD = 2000;
/** Milliseconds between early probes after a refused connection, which the server cannot see. */
const refusedRetry = { initial: 10, factor: 1.3, max: 250 };
/** Milliseconds between upstream's periodic syncs on average. Each probes an unready container. */
const SYNC_PERIOD = 75_000;

const NEVER = Number.POSITIVE_INFINITY;

/**
 * Whether a container gets no early startup probe. A sidecar's success starts the next container,
 * which cannot be undone. With a short period there is little to gain, and `started` then means that
 * the liveness probe applies, as it does upstream.
 */
export function waitsForDueStartup({ spec }: coreV1.Pod, container: coreV1.Container): boolean {
  if (spec.initContainers?.includes(container)) return true;
  const period = (container.startupProbe?.periodSeconds || 10) * 1000;
  return container.livenessProbe !== undefined && period <= EARLY_PERIOD;
}

export class ProbeSchedule {
  readonly #type: ProbeType;
  readonly #period: number;
  /** The end of initialDelaySeconds. */
  readonly #notBefore: number;
  readonly #earlyUntil: number;
  /** When upstream probes a new container only because it is not ready yet. */
  readonly #untilReadyAt: number;
  #dueAt: number;
  #earlyAt: number;
  #refusedDelay = refusedRetry.initial;

  constructor(type: ProbeType, probe: coreV1.Probe, times: ContainerTimes) {
    const { startedAt, reportedAt, startupDueAt } = times;
    this.#type = type;
    this.#period = (probe.periodSeconds || 10) * 1000;
    this.#notBefore = startedAt + (probe.initialDelaySeconds ?? 0) * 1000;
    this.#untilReadyAt = startupDueAt ?? reportedAt + EARLY_PERIOD;
    const hasEarlyProbes =
      type === "Readiness" || (type === "Startup" && !times.waitsForDueStartup);
    this.#earlyAt = hasEarlyProbes ? this.#notBefore : NEVER;
    this.#earlyUntil = hasEarlyProbes ? reportedAt + EARLY_PERIOD : reportedAt;
    if (type === "Readiness") {
      // Each extra probe restarts upstream's timer.
      const isDelayed = this.#notBefore > this.#untilReadyAt;
      this.#dueAt = isDelayed
        ? this.#tickAfter(this.#notBefore - 1, this.#untilReadyAt)
        : this.#untilReadyAt;
    } else {
      // Upstream's timer starts just before the container, and its first tick finds nothing to probe.
      const earliest = Math.max(
        this.#notBefore,
        reportedAt + RELIST_PERIOD,
        startupDueAt ?? startedAt,
      );
      this.#dueAt = this.#tickAfter(earliest, startedAt);
    }
  }

  /** When the next probe that counts is due. */
  get dueAt(): number {
    return this.#dueAt;
  }

  /** When the next probe runs. */
  get nextAt(): number {
    return Math.min(this.#dueAt, this.#earlyAt);
  }

  /** Adds an early probe, as a sync of the pod does upstream. */
  addProbe(now: number): void {
    if (now >= this.#notBefore) this.#earlyAt = now;
  }

  /** Starts the probe of `nextAt`, and returns whether it is early. */
  begin(now: number): boolean {
    // A timer can fire a little before its time.
    const isEarly = Math.max(now, this.nextAt) < this.#dueAt;
    this.#earlyAt = NEVER;
    if (!isEarly) this.#dueAt = now + this.#period;
    return isEarly;
  }

  /** @param isPassing whether the probe's result is a success after this outcome */
  end(now: number, outcome: ProbeOutcome, isPassing: boolean): void {
    if (isPassing) {
      this.#earlyAt = NEVER;
      if (this.#type === "Readiness" && this.#dueAt === this.#untilReadyAt)
        this.#dueAt += this.#period;
      return;
    }
    const retryAt = now + (outcome.refused ? this.#nextRefusedDelay() : RELIST_PERIOD);
    // Early probes must not make up a successThreshold.
    if (!outcome.ok && retryAt < this.#earlyUntil) this.#earlyAt = Math.min(this.#earlyAt, retryAt);
    if (this.#type === "Readiness") this.#earlyAt = Math.min(this.#earlyAt, now + SYNC_PERIOD);
  }

  #nextRefusedDelay(): number {
    const delay = this.#refusedDelay;
    this.#refusedDelay = Math.min(delay * refusedRetry.factor, refusedRetry.max);
    return delay;
  }

  /** The first tick after `time` of a timer that started at `start`. */
  #tickAfter(time: number, start: number): number {
    const ticks = Math.floor(Math.round(time - start) / this.#period) + 1;
    return start + ticks * this.#period;
  }
}
