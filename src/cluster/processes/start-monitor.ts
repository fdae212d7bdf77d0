// Monitors startup, and reports each slow step together with the last warning or error that was
// logged.
import type { Clock } from "../../platform/time/clock.ts";
import { remedy } from "../model/remedy.ts";
import { Progress, type StepEvent } from "./progress.ts";

/** Milliseconds after which a step is reported as waiting. */
export const SLOW_STEP_THRESHOLD = 10_000;

interface Step {
  event: StepEvent;
  since: number;
}

export class StartMonitor extends Progress {
  readonly #next: Progress;
  readonly #clock: Pick<Clock, "elapsed">;
  readonly #steps = new Map<string, Step>();
  readonly #interrupt: AbortSignal;
  readonly #interrupted = Promise.withResolvers<never>();
  #problem: { text: string; at: number } | undefined;

  constructor(next: Progress, clock: Pick<Clock, "elapsed">, interrupt: AbortSignal) {
    super();
    this.#interrupt = interrupt;
    this.#next = next;
    this.#clock = clock;
  }

  /** The last event of every step so far. */
  get steps(): StepEvent[] {
    return Array.from(this.#steps.values(), ({ event }) => event);
  }

  /** A slow step rejects after an interrupt; stopping its component is left to the caller. */
  override interruptible<T>(work: Promise<T>): Promise<T> {
    return Promise.race([work, this.#interrupted.promise]);
  }

  step(event: StepEvent): void {
    this.#steps.set(event.name, {
      event,
      since: this.#steps.get(event.name)?.since ?? this.#clock.elapsed(),
    });
    this.#next.step(event);
  }

  override recordProblem(text: string): void {
    this.#problem = { text, at: this.#clock.elapsed() };
  }

  /**
   * Reports each slow step, and reports it again whenever the last logged problem changes. Call it
   * about once a second.
   */
  check(): void {
    const now = this.#clock.elapsed();
    for (const { event, since } of this.#steps.values()) {
      if (event.state === "blocked" && this.#interrupt.aborted)
        return this.#interrupted.reject(this.#interrupt.reason);
      if (
        (event.state !== "starting" && event.state !== "waiting") ||
        now - since < SLOW_STEP_THRESHOLD
      )
        continue;
      if (this.#interrupt.aborted) return this.#interrupted.reject(this.#interrupt.reason);
      const problem = this.#problem && this.#problem.at >= since ? this.#problem.text : undefined;
      const note = `still waiting; ${problem ? `last logged problem: ${problem}` : `see ${remedy("logs")}`}`;
      if (note !== event.note)
        this.step({ name: event.name, state: "waiting", note, took: now - since });
    }
  }
}
