// A step of `up` that writes to the API. Webhooks, policies and quotas can refuse
// such a write, and users can only remove them while the API is up. So a refusal
// does not fail the start: the step is retried in the background.
import { StatusError } from "../../api/status.ts";
import type { Component, ComponentStatus } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock, wait } from "../../platform/time/clock.ts";
import { retry } from "../../platform/time/wait.ts";
import type { Progress } from "../processes/progress.ts";
import { componentStatuses } from "../processes/status-socket.ts";

const log = logger("kubun");

/** Milliseconds between attempts. */
const RETRY_INTERVAL = 2000;

const isConnectionError = (error: unknown): boolean =>
  /^(ECONN|EPIPE|Connection|HTTP2)/.test(String((error as NodeJS.ErrnoException).code));

/**
 * Repeats idempotent requests whose connection was lost, as when a replica behind the load balancer
 * restarts.
 */
export const retryOnConnectionLoss = <T>(work: () => Promise<T>): Promise<T> =>
  retry(work, { interval: 200, timeout: 60_000, isRetriable: isConnectionError });

export class SetupStep implements Component {
  readonly name: string;
  readonly #work: () => Promise<unknown>;
  readonly #progress: Progress;
  readonly #clock: Clock;
  readonly #stopped = new AbortController();
  #problem: string | undefined;

  /**
   * @param work must be idempotent, and must not use `progress`: retries can continue after the
   *   command that shows progress exits
   */
  constructor(
    name: string,
    work: () => Promise<unknown>,
    progress: Progress,
    clock: Clock = realClock,
  ) {
    this.name = name;
    this.#work = work;
    this.#progress = progress;
    this.#clock = clock;
  }

  /**
   * Resolves after the first attempt. Rejects only with errors that are not responses of the API.
   */
  async start(): Promise<void> {
    const started = this.#clock.elapsed();
    try {
      await retryOnConnectionLoss(this.#work);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      this.#recordFailure(error);
      this.#progress.step({
        name: this.name,
        state: "failed",
        note: this.#problem!,
        took: this.#clock.elapsed() - started,
      });
      void this.#retry();
    }
  }

  notReady(): string | undefined {
    return this.#problem;
  }

  /** A step that has succeeded has no row, since nothing of it keeps running. */
  async childStatuses(): Promise<ComponentStatus[]> {
    return this.#problem === undefined ? [] : componentStatuses([this], "");
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
  }

  async #retry(): Promise<void> {
    const { signal } = this.#stopped;
    while (this.#problem !== undefined) {
      await wait(this.#clock, RETRY_INTERVAL, signal);
      if (signal.aborted) return;
      try {
        await this.#work();
        this.#problem = undefined;
        log.info("Setup step succeeded after retries", { step: this.name });
      } catch (error) {
        this.#recordFailure(error as Error);
      }
    }
  }

  #recordFailure(error: Error): void {
    const problem = `retrying until the API accepts the write: ${error.message}`;
    if (problem !== this.#problem)
      log.warn("Setup step failed; retrying", { step: this.name, err: error });
    this.#problem = problem;
  }
}

/** Runs a {@link SetupStep}; resolves to whether its first attempt succeeded. */
export type RunSetupStep = (name: string, work: () => Promise<unknown>) => Promise<boolean>;

/** @param retrying receives each step that continues in the background */
export const createSetupRunner =
  (progress: Progress, retrying: (step: SetupStep) => void): RunSetupStep =>
  async (name, work) => {
    const step = new SetupStep(name, work, progress);
    await step.start();
    if (step.notReady() === undefined) return true;
    retrying(step);
    return false;
  };
