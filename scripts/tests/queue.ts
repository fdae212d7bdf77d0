// The one queue of a run: downloads, the build, checks and tests.

/**
 * "first": it gets the CPUs before other tasks, and no second such task runs beside it. "all": no
 * task runs beside it.
 */
export type CpuNeed = "shared" | "first" | "all";

export interface Task {
  title: string;
  /** The titles of the tasks that must pass before it starts. */
  after: readonly string[];
  /** How long it took when the durations were recorded. */
  seconds: number;
  cpu: CpuNeed;
  /** Returns whether it passed. */
  run(): Promise<boolean>;
}

const conflicts = (a: Task, b: Task): boolean =>
  a.cpu === "all" || b.cpu === "all" || (a.cpu === "first" && b.cpu === "first");

/**
 * Sorts tasks by the time from their start until all that waits for them is done, so that no long
 * chain is left to run alone at the end. Those that run alone come last.
 */
export function longestFirst(tasks: readonly Task[]): Task[] {
  // These run one after another, so they are one chain.
  const inSeries = tasks.filter(({ cpu }) => cpu === "first");
  const seriesSeconds = inSeries.reduce((sum, { seconds }) => sum + seconds, 0);
  const chainSeconds = (task: Task): number => {
    if (task.cpu === "all") return 0;
    if (task.cpu === "first") return seriesSeconds;
    const waiting = tasks.filter(({ after }) => after.includes(task.title));
    return task.seconds + Math.max(0, ...waiting.map(chainSeconds));
  };
  const chains = new Map(tasks.map((task) => [task, chainSeconds(task)]));
  return tasks.toSorted((a, b) => chains.get(b)! - chains.get(a)! || b.seconds - a.seconds);
}

/** How many tasks run at a time. */
export interface Slots {
  /** This many always do. */
  min: number;
  max: number;
  /** Observes the machine for a moment, and returns whether it has room for one more. */
  isIdle(): Promise<boolean>;
}

/**
 * Starts each task as soon as a slot is free, what it waits for has passed, and no running task
 * conflicts with it. Returns the tasks that never started, after a failure or the signal.
 */
export async function runQueue(
  tasks: readonly Task[],
  slots: Slots,
  signal: AbortSignal,
): Promise<Task[]> {
  const waiting = longestFirst(tasks);
  const running = new Map<Task, Promise<void>>();
  const passed = new Set<string>();
  const canStart = (task: Task): boolean =>
    task.after.every((title) => passed.has(title)) &&
    ![...running.keys()].some((other) => conflicts(task, other));
  const run = async (task: Task): Promise<void> => {
    if (await task.run()) passed.add(task.title);
    running.delete(task);
  };
  let isIdle = false;
  for (;;) {
    const next = running.size < slots.max && !signal.aborted ? waiting.find(canStart) : undefined;
    if (next === undefined) {
      if (running.size === 0) return waiting;
      await Promise.race(running.values());
    } else if (running.size < slots.min || isIdle) {
      waiting.splice(waiting.indexOf(next), 1);
      running.set(next, run(next));
      isIdle = false;
    } else {
      isIdle = await slots.isIdle();
    }
  }
}
