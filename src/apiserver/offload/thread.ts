import { StatusError, timeout } from "../../api/status.ts";
import { canStartThreads, startThread, type Thread } from "../../platform/threads.ts";
import { type Clock, realClock, type Timer } from "../../platform/time/clock.ts";
import { InlineTasks } from "./inline.ts";
import type { TaskOutcome } from "./outcome.ts";

/** Milliseconds that one task may run. Upstream's timeout for an entire write request is 34 s. */
export const TASK_TIMEOUT = 30_000;
/** Milliseconds without a task, after which the worker exits and frees its memory. */
const IDLE_TIMEOUT = 10_000;

interface Job {
  /**
   * Builds the message for the worker. Called only when the job starts, so that waiting jobs hold
   * no second copy of their input.
   */
  readonly message: () => unknown;
  readonly result: PromiseWithResolvers<unknown>;
}

export class TaskThread {
  readonly #spawn: () => Thread;
  readonly #clock: Clock;
  /** The job queues by user, in round-robin order. Flow control bounds their length. */
  readonly #queues = new Map<string, Job[]>();
  #worker: Thread | undefined;
  #running: { user: string; job: Job } | undefined;
  #timer: Timer | undefined;

  constructor(spawn: () => Thread, clock: Clock = realClock) {
    this.#spawn = spawn;
    this.#clock = clock;
  }

  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  /**
   * Queues a task for the worker. Tasks run one at a time, round-robin across users.
   * @throws StatusError if the task throws one, or 504 after {@link TASK_TIMEOUT}
   */
  run(user: string, message: () => unknown): Promise<unknown> {
    const job: Job = { message, result: Promise.withResolvers() };
    this.#queues.getOrInsert(user, []).push(job);
    if (!this.#running) this.#next();
    return job.result.promise;
  }

  #next(): void {
    this.#timer?.cancel();
    const [first] = this.#queues;
    if (!first) return this.#idle();
    const [user, [job]] = first as [string, [Job]];
    this.#running = { user, job };
    this.#timer = this.#clock.after(TASK_TIMEOUT, () => {
      this.#terminate();
      this.#finish({
        status: timeout(
          `the request is too complex: a step of it took more than ${TASK_TIMEOUT / 1000} s`,
        ).status,
      });
    });
    try {
      this.#worker ??= this.#start();
      this.#worker.postMessage(job.message());
    } catch (error) {
      this.#finish({ error: String(error) });
    }
  }

  #start(): Thread {
    const worker = this.#spawn();
    worker.onmessage = ({ data }) => this.#finish(data as TaskOutcome);
    worker.onerror = (event) => {
      event.preventDefault();
      this.#terminate();
      this.#finish({ error: `the worker thread failed: ${event.message}` });
    };
    // The timer of a running task keeps the process alive.
    worker.unref?.();
    return worker;
  }

  #finish(outcome: TaskOutcome): void {
    if (!this.#running) return;
    const { user, job } = this.#running;
    const queue = this.#queues.get(user)!;
    this.#running = undefined;
    this.#queues.delete(user);
    if (queue.length > 1) this.#queues.set(user, queue.slice(1));
    if ("value" in outcome) job.result.resolve(outcome.value);
    else
      job.result.reject(
        "status" in outcome ? new StatusError(outcome.status) : new Error(outcome.error),
      );
    this.#next();
  }

  #idle(): void {
    const timer = setTimeout(() => this.#terminate(), IDLE_TIMEOUT);
    timer.unref?.();
    this.#timer = { cancel: () => clearTimeout(timer) };
  }

  #terminate(): void {
    if (!this.#worker) return;
    this.#worker.onmessage = this.#worker.onerror = null;
    this.#worker.terminate();
    this.#worker = undefined;
  }
}

const startWorker = (): Thread =>
  // Otherwise garbage from one task could double the heap during the next task.
  startThread("apiserver/worker.ts", { name: "apiserver", savesMemory: true });

/** The process-wide worker thread, which the first large request starts. */
export const taskThread: Pick<InlineTasks, "run" | "isBusy"> = canStartThreads
  ? new TaskThread(startWorker)
  : new InlineTasks();
