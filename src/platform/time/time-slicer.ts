// Shares the thread. In-process calls and an in-memory store respond in microtasks, so a chain of
// work would otherwise keep timers and sockets waiting until it ends.
import type { Clock } from "./clock.ts";
import { onNextTurn } from "./timers.ts";

/** Milliseconds of work in one turn of the event loop. */
const TIME_SLICE = 5;
/**
 * Limits the steps of one task. Time alone does not: a burst starts all its steps before any has
 * taken time, and the clocks of workerd and of simulations stand still.
 */
export const MAX_STEPS = 32;
/** How many waiting steps one turn may resume. */
const MAX_RESUMED = 64;
/** How many more tasks a turn gets than the last one whose time ran out could use. */
const SPARE_TASKS = 8;
/**
 * After the slice, urgent steps go on for this share of the last turn's duration. Sockets and long
 * loops can make a turn last many slices, and thousands of nodes would then miss their heartbeats.
 */
const URGENT_SHARE = 0.25;
/** The most milliseconds that this adds to a turn. */
const MAX_URGENT_TIME = 50;

export class TimeSlicer {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  readonly #urgent: (() => void)[] = [];
  #wasUrgent = false;
  #turn = 0;
  /** Undefined until this turn has a step. */
  #sliceEnd: number | undefined;
  #sliceStart = 0;
  #urgentEnd = 0;
  #steps = 0;
  /** How many of the waiting steps are from earlier turns. */
  #resumable = 0;
  /** The steps that this turn has resumed. */
  #resumed = 0;
  #maxTasks = MAX_RESUMED;
  #hasRunOut = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether work waits for a later turn. */
  get hasBacklog(): boolean {
    return this.#backlog > 0;
  }

  get #backlog(): number {
    return this.#waiting.length + this.#urgent.length;
  }

  /**
   * Call this before each step of work. Returns a promise to wait for if the slice is used up.
   * @param isUrgent whether the step passes those that wait
   */
  admit(isUrgent = false): Promise<void> | undefined {
    if (this.#sliceEnd === undefined) this.#startSlice();
    if (++this.#steps <= MAX_STEPS && this.#hasTime()) return undefined;
    // One task may be pending already, but workerd drops those of a request that has ended.
    this.#scheduleTask();
    return new Promise((resume) => (isUrgent ? this.#urgent : this.#waiting).push(resume));
  }

  #hasTime(): boolean {
    return this.#sliceEnd === undefined || this.#clock.elapsed() < this.#sliceEnd;
  }

  #startSlice(): void {
    const tasks = Math.min(this.#backlog + 1, this.#maxTasks);
    for (let i = 0; i < tasks; i++) this.#scheduleTask();
    const now = this.#clock.elapsed();
    const lastTurn = now - this.#sliceStart;
    this.#sliceStart = now;
    this.#sliceEnd = now + TIME_SLICE;
    this.#urgentEnd = this.#sliceEnd + Math.min(URGENT_SHARE * lastTurn, MAX_URGENT_TIME);
  }

  /** A task resumes one step, so that the next task sees the time that its microtasks took. */
  #scheduleTask(): void {
    const turn = this.#turn;
    onNextTurn(() => {
      const isFirst = turn === this.#turn;
      if (isFirst) {
        this.#turn++;
        const usable = this.#hasRunOut ? this.#resumed + SPARE_TASKS : MAX_RESUMED;
        this.#maxTasks = Math.min(usable, MAX_RESUMED);
        this.#resumed = 0;
        this.#hasRunOut = false;
        this.#resumable = this.#backlog;
        this.#sliceEnd = undefined;
        if (this.hasBacklog) this.#startSlice();
      }
      this.#steps = 0;
      if (this.#resumable === 0) return;
      this.#hasRunOut ||= !isFirst && !this.#hasTime();
      const resume = this.#hasRunOut ? this.#takeUrgent() : this.#takeNext();
      if (!resume) return;
      this.#resumed++;
      this.#resumable--;
      resume();
    });
  }

  #takeUrgent(): (() => void) | undefined {
    return this.#clock.elapsed() < this.#urgentEnd ? this.#urgent.shift() : undefined;
  }

  /** The two lanes take turns, so that endless urgent work stops nothing else. */
  #takeNext(): (() => void) | undefined {
    this.#wasUrgent = this.#urgent.length > 0 && (!this.#wasUrgent || this.#waiting.length === 0);
    return (this.#wasUrgent ? this.#urgent : this.#waiting).shift();
  }
}

const slicers = new WeakMap<Clock, TimeSlicer>();

/** The components of a cluster have one clock, and so share one slice. */
export function timeSlicerOf(clock: Clock): TimeSlicer {
  return slicers.getOrInsertComputed(clock, () => new TimeSlicer(clock));
}
