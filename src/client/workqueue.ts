// The rate-limited work queue of controllers (k8s.io/client-go/util/workqueue). Keys are
// deduplicated, never processed concurrently, and retried after a failure. Unlike client-go's, it
// shares its thread: it works in time slices, and limits the rate of a key that keeps waking itself.
import { isConflict, isNamespaceTerminating, isNotFound } from "../api/status.ts";
import { FailureLog } from "../platform/failure-log.ts";
import { type Logger, logger } from "../platform/log.ts";
import { backoffDelay } from "../platform/time/backoff.ts";
import { type Clock, realClock, type Timer } from "../platform/time/clock.ts";
import { type TimeSlicer, timeSlicerOf } from "../platform/time/time-slicer.ts";
import { TokenBucket } from "../platform/time/token-bucket.ts";
import { LoopDetector, WAKE_LOOP } from "./loop-detector.ts";

export interface RateLimiter {
  /** Milliseconds that this key should wait now. */
  when(key: string): number;
  forget(key: string): void;
  requeues(key: string): number;
}

/** Each failure of a key doubles its wait. */
export class ExponentialLimiter implements RateLimiter {
  readonly #failures = new Map<string, number>();
  constructor(
    readonly base = 5,
    readonly max = 1_000_000,
  ) {}
  when(key: string): number {
    const n = this.#failures.get(key) ?? 0;
    this.#failures.set(key, n + 1);
    return backoffDelay({ initial: this.base, max: this.max }, n);
  }
  forget(key: string): void {
    this.#failures.delete(key);
  }
  requeues(key: string): number {
    return this.#failures.get(key) ?? 0;
  }
}

/** A token bucket over all keys: `qps` tokens a second, `burst` at most. */
export class BucketLimiter implements RateLimiter {
  readonly #clock: Clock;
  readonly #bucket: TokenBucket;
  constructor(qps: number, burst: number, clock: Clock) {
    this.#clock = clock;
    this.#bucket = new TokenBucket(qps, burst);
  }
  when(): number {
    return this.#bucket.reserve(this.#clock.elapsed());
  }
  forget(): void {}
  requeues(): number {
    return 0;
  }
}

/**
 * Combines several rate limiters by using the longest of their delays, like client-go's
 * MaxOfRateLimiter.
 */
export class MaxLimiter implements RateLimiter {
  readonly #limiters: readonly RateLimiter[];
  constructor(...limiters: RateLimiter[]) {
    this.#limiters = limiters;
  }
  when(key: string): number {
    return Math.max(...this.#limiters.map((l) => l.when(key)));
  }
  forget(key: string): void {
    for (const l of this.#limiters) l.forget(key);
  }
  requeues(key: string): number {
    return Math.max(...this.#limiters.map((l) => l.requeues(key)));
  }
}

/**
 * client-go's default: per-key backoff from 5 ms to 1000 s or `maxDelay` ms, and an overall 10 per
 * second with bursts of 100.
 */
export function defaultLimiter(clock: Clock = realClock, maxDelay?: number): RateLimiter {
  return new MaxLimiter(new ExponentialLimiter(5, maxDelay), new BucketLimiter(10, 100, clock));
}

/** Hooks for the workqueue_* metrics. Durations are in milliseconds. */
export interface QueueMetrics {
  add?(queue: string): void;
  depth?(queue: string, n: number): void;
  latency?(queue: string, ms: number): void;
  duration?(queue: string, ms: number): void;
  retry?(queue: string): void;
}

/** What a queue does about a key whose reconciles keep waking it. */
export interface LoopOptions {
  /** The number of such reconciles in a row after which a loop is suspected. */
  length: number;
  /** Milliseconds that each further reconcile waits. */
  pause: number;
  /** Milliseconds after a reconcile in which a change still counts as its own. */
  echoTime: number;
  /** Replaces the warning, which is logged once for each such series. */
  onSuspected?(key: string): void;
}

/**
 * A reconcile that wakes itself has made a request, and upstream's controllers make one every 50 ms.
 * So long work that gets this pause is still faster than upstream.
 */
const controllerLoops: LoopOptions = { length: 1000, pause: 25, echoTime: 0 };

export interface QueueOptions {
  /** The maximum number of keys that are processed concurrently. */
  workers?: number;
  limiter?: RateLimiter;
  clock?: Clock;
  metrics?: QueueMetrics;
  log?: Logger;
  /**
   * Whether delayed keys are only periodic checks, for which a cluster that sleeps need not wake.
   */
  isPeriodic?: boolean;
  /** Whether a delayed key would find nothing to do, so that a test clock can skip it. */
  isIdle?: (key: string) => boolean;
  loops?: LoopOptions;
  /** What the log calls the work, when it fails. Default "Reconcile". */
  activity?: string;
  /** Whether an error is routine, and logged only if it persists. Default `isStaleWrite`. */
  isRace?(error: unknown): boolean;
}

/** Whether another client has changed or deleted the object since it was read. */
export const isStaleWrite = (error: unknown): boolean => isConflict(error) || isNotFound(error);

/** The result of a reconcile: nothing, or the milliseconds after which to reconcile again. */
export type Outcome = { requeueAfter?: number } | void;

/**
 * Why a key is delayed: a reconcile's `requeueAfter`, a call of `addAfter`, or a retry or other
 * delay that is no deadline.
 */
type DelayCause = "outcome" | "caller" | "retry";

/** A race is logged once its key has failed this many times in a row. */
const ROUTINE_FAILURES = 8;

export class WorkQueue {
  readonly name: string;
  readonly #reconcile: (key: string) => Promise<Outcome> | Outcome;
  readonly #workers: number;
  readonly #limiter: RateLimiter;
  readonly #clock: Clock;
  readonly #metrics: QueueMetrics;
  readonly #log: Logger;
  readonly #activity: string;
  readonly #isPeriodic: boolean;
  readonly #isIdle: QueueOptions["isIdle"];
  readonly #isRace: (error: unknown) => boolean;
  /**
   * The keys that need processing: queued keys, and keys that were added again while they were
   * being processed.
   */
  readonly #dirty = new Set<string>();
  readonly #active = new Set<string>();
  readonly #enqueuedAt = new Map<string, number>();
  readonly #delayed = new Map<string, { due: number; timer: Timer; cause: DelayCause }>();
  readonly #failureLogs = new Map<string, FailureLog>();
  readonly #slicer: TimeSlicer;
  readonly #loops: LoopOptions;
  readonly #loopDetector: LoopDetector;
  /** Dirty keys that are held back because they loop. */
  readonly #paused = new Map<string, Timer>();
  #queue: string[] = [];
  #scheduled = false;
  #running = false;
  #stopped = false;
  #idle: (() => void)[] = [];

  /** The queue processes no keys until start() is called. */
  constructor(
    name: string,
    reconcile: (key: string) => Promise<Outcome> | Outcome,
    options: QueueOptions = {},
  ) {
    this.name = name;
    this.#reconcile = reconcile;
    this.#workers = options.workers ?? 1;
    this.#clock = options.clock ?? realClock;
    this.#limiter = options.limiter ?? defaultLimiter(this.#clock);
    this.#metrics = options.metrics ?? {};
    this.#log = options.log ?? logger(name);
    this.#activity = options.activity ?? "Reconcile";
    this.#isPeriodic = options.isPeriodic ?? false;
    this.#isIdle = options.isIdle;
    this.#isRace = options.isRace ?? isStaleWrite;
    this.#slicer = timeSlicerOf(this.#clock);
    this.#loops = options.loops ?? controllerLoops;
    this.#loopDetector = new LoopDetector(this.#loops.echoTime);
  }

  /** The number of queued keys, excluding active and delayed keys. */
  get length(): number {
    return this.#queue.length;
  }

  /** Whether no key is queued, active or delayed. */
  get empty(): boolean {
    return this.#queue.length + this.#active.size + this.#delayed.size + this.#paused.size === 0;
  }

  requeues(key: string): number {
    return this.#limiter.requeues(key);
  }

  add(key: string): void {
    if (this.#stopped || this.#dirty.has(key)) return;
    this.#dirty.add(key);
    this.#metrics.add?.(this.name);
    if (this.#active.has(key)) return;
    this.#enqueueOrPause(key);
  }

  /** Adds the key after `ms`. The earliest of several such calls wins. */
  addAfter(key: string, ms: number): void {
    this.#addAfter(key, ms, "caller");
  }

  #addAfter(key: string, ms: number, cause: DelayCause): void {
    if (this.#stopped) return;
    if (ms <= 0) {
      this.add(key);
      return;
    }
    const due = this.#clock.elapsed() + ms;
    const waiting = this.#delayed.get(key);
    if (!waiting || due < waiting.due) this.#delay(key, due, cause);
    else if (waiting.cause === "retry" && cause !== "retry") this.#delay(key, waiting.due, cause);
  }

  #delay(key: string, due: number, cause: DelayCause): void {
    this.#delayed.get(key)?.timer.cancel();
    const add = (): void => {
      this.#delayed.delete(key);
      this.#loopDetector.wokenByTimer(key);
      this.add(key);
    };
    const timer = this.#clock.after(due - this.#clock.elapsed(), add, {
      isDeadline: !this.#isPeriodic && cause !== "retry",
      isIdle: this.#isIdle && (() => this.#isIdle!(key)),
    });
    this.#delayed.set(key, { due, timer, cause });
  }

  #onOutcome(key: string, requeueAfter: number | undefined): void {
    const waiting = this.#delayed.get(key);
    if (requeueAfter !== undefined) this.#addAfter(key, requeueAfter, "outcome");
    // The key is still added, as in client-go, but nothing is due then any longer, as after a
    // rollout has met its deadline.
    else if (waiting?.cause === "outcome") this.#delay(key, waiting.due, "retry");
  }

  /** Adds the key after the rate limiter's delay. */
  addRateLimited(key: string): void {
    this.#metrics.retry?.(this.name);
    this.#addAfter(key, this.#limiter.when(key), "retry");
  }

  forget(key: string): void {
    this.#limiter.forget(key);
  }

  start(): void {
    this.#running = true;
    this.#clock.holdWhile?.(() => this.#queue.length > 0 || this.#active.size > 0);
    this.#schedule();
  }

  /** Stops accepting keys, and resolves when the active ones are done. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#queue = [];
    for (const { timer } of this.#delayed.values()) timer.cancel();
    this.#delayed.clear();
    for (const timer of this.#paused.values()) timer.cancel();
    this.#paused.clear();
    await this.idle();
  }

  /** Resolves when no key is queued or active. Delayed keys do not count. */
  idle(): Promise<void> {
    if (this.#queue.length === 0 && this.#active.size === 0) return Promise.resolve();
    return new Promise((resolve) => this.#idle.push(resolve));
  }

  #enqueueOrPause(key: string): void {
    const { length, pause } = this.#loops;
    const streak = this.#loopDetector.woken(key, this.#clock.elapsed());
    if (streak === length) this.#reportLoop(key);
    if (streak < length || pause === 0) return this.#enqueue(key);
    const timer = this.#clock.after(pause, () => {
      this.#paused.delete(key);
      this.#enqueue(key);
    });
    this.#paused.set(key, timer);
  }

  #reportLoop(key: string): void {
    if (this.#loops.onSuspected) return this.#loops.onSuspected(key);
    this.#log.warn(WAKE_LOOP, { queue: this.name, key });
  }

  #enqueue(key: string): void {
    this.#queue.push(key);
    this.#enqueuedAt.set(key, this.#clock.elapsed());
    this.#metrics.depth?.(this.name, this.#queue.length);
    this.#schedule();
  }

  /** Defers to a microtask, so that a batch of events causes one reconcile. */
  #schedule(): void {
    if (this.#scheduled || !this.#running) return;
    this.#scheduled = true;
    queueMicrotask(() => {
      this.#scheduled = false;
      while (this.#queue.length > 0 && this.#active.size < this.#workers)
        void this.#work(this.#queue.shift()!);
    });
  }

  #logFailure(key: string, error: unknown): void {
    const fields = { queue: this.name, key };
    // These errors are routine: another client wrote first, and its watch event will follow.
    const isRace = this.#isRace(error) && this.requeues(key) + 1 < ROUTINE_FAILURES;
    if (isRace || isNamespaceTerminating(error)) {
      this.#log.info(`${this.#activity} hit a conflict; requeuing`, { ...fields, err: error }, 4);
      return;
    }
    const failures =
      this.#failureLogs.get(key) ??
      new FailureLog({
        log: this.#log,
        clock: this.#clock,
        severity: "error",
        recovery: `${this.#activity} no longer fails`,
        fields,
      });
    this.#failureLogs.set(key, failures);
    failures.failed(`${this.#activity} failed; requeuing`, error);
  }

  async #work(key: string): Promise<void> {
    this.#active.add(key);
    const turn = this.#slicer.admit();
    if (turn) await turn;
    const startedAt = this.#clock.elapsed();
    this.#metrics.depth?.(this.name, this.#queue.length);
    this.#metrics.latency?.(this.name, startedAt - (this.#enqueuedAt.get(key) ?? startedAt));
    this.#enqueuedAt.delete(key);
    this.#dirty.delete(key);
    try {
      if (this.#stopped) return;
      const outcome = await this.#reconcile(key);
      this.#limiter.forget(key);
      this.#failureLogs.get(key)?.succeeded();
      this.#failureLogs.delete(key);
      this.#onOutcome(key, outcome?.requeueAfter);
    } catch (error) {
      this.#logFailure(key, error);
      this.addRateLimited(key);
    } finally {
      this.#metrics.duration?.(this.name, this.#clock.elapsed() - startedAt);
      this.#active.delete(key);
      const isWoken = this.#dirty.has(key) && !this.#stopped;
      this.#loopDetector.reconciled(key, isWoken, this.#clock.elapsed());
      if (isWoken) this.#enqueueOrPause(key);
      if (this.#queue.length > 0) this.#schedule();
      if (this.#queue.length === 0 && this.#active.size === 0)
        for (const resolve of this.#idle.splice(0)) resolve();
    }
  }
}
