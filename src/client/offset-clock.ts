// A real clock with an offset, which a test can advance.
import { logger } from "../platform/log.ts";
import { backoffDelay } from "../platform/time/backoff.ts";
import {
  type Clock,
  realClock,
  type Timer,
  type TimerOptions,
  UNREF,
} from "../platform/time/clock.ts";
import { timeSlicerOf } from "../platform/time/time-slicer.ts";
import { nextTurn } from "../platform/time/timers.ts";

type Loop = NonNullable<TimerOptions["loop"]>;

interface PendingTimer {
  readonly due: number;
  readonly run: () => void;
  readonly isDeadline: boolean;
  readonly loop: Loop | undefined;
  /** Only for a timer that was set during the running advance, so that each check runs once. */
  isIdle: TimerOptions["isIdle"];
  timer?: Timer;
}

/** Event loop turns to wait after each timer, enough for an API write and its watch events. */
const TURNS = 5;
/**
 * Limits the waits for I/O after one timer, so that a client that keeps writing cannot stop the
 * clock.
 */
const MAX_ROUNDS = 20;
/** Work that fills this many time slices in a row is taken to be endless. */
const MAX_BUSY_TURNS = 2000;
/** How much later than it is due an advance runs a loop's timer. */
const loopBackoff = { initial: 100, max: 30_000 };

/**
 * Another process, whose timers and requests an advance includes.
 * @internal
 */
export interface Follower {
  /**
   * Lets it work, if it has something to do. Resolves with whether it had.
   * @param remaining the milliseconds until the advance ends
   */
  catchUp(remaining: number): Promise<boolean>;
}

/**
 * A clock that runs in real time, and that a test can advance. Timers that fall due meanwhile run
 * in order.
 */
export class OffsetClock implements Clock {
  #offset: number;
  readonly #pendingTimers = new Set<PendingTimer>();
  readonly #pendingIo: () => Promise<unknown> | undefined;
  #busyTurns = 0;
  #isAdvancing = false;
  #advanceStart = 0;
  #follower: Follower | undefined;
  /** Whether a timer has run since the clock last waited for the work to settle. */
  #hasFired = false;
  /** How often advances have run each loop's timers. */
  readonly #rounds = new WeakMap<Loop, number>();
  readonly #slowedLoops = new Set<string>();
  #advancing: Promise<unknown> = Promise.resolve();

  /**
   * @param pendingIo returns a promise that resolves when the pending I/O is done, or undefined if
   *   no I/O is pending
   * @param offset the initial offset in milliseconds
   */
  constructor(pendingIo: () => Promise<unknown> | undefined = () => undefined, offset = 0) {
    this.#pendingIo = pendingIo;
    this.#offset = offset;
  }

  /**
   * The milliseconds by which the clock is ahead of real time.
   * @internal
   */
  get offset(): number {
    return this.#offset;
  }

  /**
   * The work that never settles, and that the last advance has therefore slowed down.
   * @internal
   */
  get slowedLoops(): string[] {
    return [...this.#slowedLoops];
  }

  now(): number {
    return Math.round(Date.now() + this.#offset);
  }

  elapsed(): number {
    return performance.now() + this.#offset;
  }

  /**
   * The milliseconds until the first timer with `isDeadline` is due, or undefined if there is none.
   * @internal
   */
  get nextDeadlineDelay(): number | undefined {
    const first = this.#next(({ isDeadline, due }) => (isDeadline ? due : undefined));
    return first && first.due - this.elapsed();
  }

  after(ms: number, run: () => void, options?: TimerOptions): Timer {
    const pending: PendingTimer = {
      due: this.elapsed() + Math.max(0, ms),
      run,
      isDeadline: options?.isDeadline === true,
      loop: options?.loop,
      isIdle: this.#isAdvancing ? options?.isIdle : undefined,
    };
    this.#arm(pending, ms);
    this.#pendingTimers.add(pending);
    return {
      cancel: () => {
        pending.timer?.cancel();
        this.#pendingTimers.delete(pending);
      },
    };
  }

  #arm(pending: PendingTimer, ms: number): void {
    pending.timer?.cancel();
    // Real time goes on during an advance, and would run the loop at its full rate.
    if (pending.loop && this.#isAdvancing) return;
    pending.timer = realClock.after(ms, () => this.#fire(pending), pending.loop && UNREF);
  }

  #fire(pending: PendingTimer): void {
    pending.timer?.cancel();
    if (!this.#pendingTimers.delete(pending)) return;
    this.#hasFired = true;
    pending.run();
  }

  /**
   * Advances the clock by `ms`, firing each due timer in order at its own time.
   * @param signal ends the advance at the time that it has reached
   */
  advance(ms: number, signal?: AbortSignal): Promise<void> {
    return this.advanceWith(undefined, ms, signal);
  }

  /** @internal */
  async advanceWith(
    follower: Follower | undefined,
    ms: number,
    signal?: AbortSignal,
  ): Promise<void> {
    if (typeof ms !== "number" || ms === Number.POSITIVE_INFINITY)
      throw new TypeError(`advance takes milliseconds: got ${String(ms)}`);
    if (!(ms >= 0)) throw new RangeError(`time only goes forward: got ${ms} ms`);
    // Serialize the calls, so that concurrent steps add up.
    const advanced = this.#advancing.then(() => this.#advance(ms, signal, follower));
    this.#advancing = advanced.catch(() => undefined);
    return advanced;
  }

  async #advance(
    ms: number,
    signal: AbortSignal | undefined,
    follower: Follower | undefined,
  ): Promise<void> {
    this.#follower = follower;
    this.#busyTurns = 0;
    this.#slowedLoops.clear();
    this.#isAdvancing = true;
    this.#advanceStart = this.now();
    try {
      await this.runTimers(ms, signal);
    } finally {
      this.#isAdvancing = false;
      // Reschedule the remaining timers for the new offset.
      for (const pending of this.#pendingTimers) {
        pending.isIdle = undefined;
        this.#arm(pending, pending.due - this.elapsed());
      }
    }
  }

  /** @internal */
  protected async runTimers(ms: number, signal: AbortSignal | undefined): Promise<void> {
    await this.#settle(() => ms);
    const end = this.elapsed() + ms;
    const remaining = (): number => Math.max(0, end - this.elapsed());
    for (;;) {
      if (signal?.aborted) return;
      // Real time runs a skipped timer too, and the clock must not jump past its requests.
      if (this.#hasFired) await this.#settle(remaining);
      const next = this.#next((pending) => this.#dueInAdvance(pending, end));
      if (!next || this.#dueInAdvance(next, end) > end) break;
      this.#offset += Math.max(0, this.#dueInAdvance(next, end) - this.elapsed());
      if (next.loop) this.#countRound(next.loop);
      this.#fire(next);
      await this.#settle(remaining);
    }
    this.#offset += remaining();
    if (this.#follower) await this.#settle(() => 0);
    for (const { loop, due } of this.#pendingTimers)
      if (loop && due < end) this.#slowedLoops.add(loop.name);
  }

  /**
   * Follows the clock of another process. Outside of an advance, timers keep their real time.
   * @internal
   */
  jumpTo(offset: number): void {
    this.#offset = Math.max(this.#offset, offset);
  }

  /**
   * As a follower, runs the timer that is due, and lets the work settle.
   * @returns the milliseconds until the next timer
   * @internal
   */
  protected async takeTurn(remaining: number): Promise<number | undefined> {
    const now = this.elapsed();
    const dueOf = (pending: PendingTimer): number => this.#dueInAdvance(pending, now + remaining);
    const first = this.#next(dueOf);
    if (first && dueOf(first) <= now) {
      if (first.loop) this.#countRound(first.loop);
      this.#fire(first);
    }
    await this.#awaitQuietTurns();
    const next = this.#next(dueOf);
    return next && dueOf(next) - this.elapsed();
  }

  #dueInAdvance({ due, loop, isIdle }: PendingTimer, end: number): number {
    if (due < end && isIdle?.(this.#advanceStart)) return end;
    return loop ? due + backoffDelay(loopBackoff, this.#rounds.get(loop) ?? 0) : due;
  }

  #countRound(loop: Loop): void {
    const rounds = this.#rounds.get(loop) ?? 0;
    if (rounds === 0)
      logger("clock").warn("Slowing down work that never settles", { work: loop.name });
    this.#rounds.set(loop, rounds + 1);
    this.#slowedLoops.add(loop.name);
  }

  async #settle(remaining: () => number): Promise<void> {
    do await this.#settleOwnWork();
    while (await this.#follower?.catchUp(remaining()));
  }

  async #settleOwnWork(): Promise<void> {
    this.#hasFired = false;
    for (let round = 0; round < MAX_ROUNDS; round++) {
      await this.#awaitQuietTurns();
      const pendingIo = this.#pendingIo();
      if (!pendingIo) return;
      await pendingIo;
    }
  }

  async #awaitQuietTurns(): Promise<void> {
    const slicer = timeSlicerOf(this);
    for (let quiet = 0; quiet < TURNS; quiet++) {
      await nextTurn();
      if (slicer.hasBacklog && ++this.#busyTurns < MAX_BUSY_TURNS) quiet = 0;
    }
    // Endless work is waited for only once in each advance.
    if (this.#busyTurns < MAX_BUSY_TURNS) this.#busyTurns = 0;
  }

  /** @param dueOf returns undefined for a timer that does not count */
  #next(dueOf: (pending: PendingTimer) => number | undefined): PendingTimer | undefined {
    let first: PendingTimer | undefined;
    let firstDue = Number.POSITIVE_INFINITY;
    for (const pending of this.#pendingTimers) {
      const due = dueOf(pending);
      if (due === undefined || (first && due >= firstDue)) continue;
      first = pending;
      firstDue = due;
    }
    return first;
  }
}
