// How many tasks run at a time. Many tests wait for containers and timers, so one task per CPU
// leaves CPUs idle. But each further one costs: its clusters' timers and its polls run for longer.
import { availableParallelism, cpus } from "node:os";
import type { Slots } from "./queue.ts";

const MAX_TASKS_PER_CPU = 3;
const SAMPLE_MILLISECONDS = 250;
/** The share of one CPU that must be idle during a sample. */
const MIN_IDLE_SHARE = 0.25;

const idleMilliseconds = (): number => cpus().reduce((sum, { times }) => sum + times.idle, 0);

async function isIdle(): Promise<boolean> {
  const before = idleMilliseconds();
  await Bun.sleep(SAMPLE_MILLISECONDS);
  return idleMilliseconds() - before >= MIN_IDLE_SHARE * SAMPLE_MILLISECONDS;
}

/** @param fixed the number that the user asked for. Without one, it follows the machine's load. */
export function slotsFor(fixed?: number): Slots {
  const count = availableParallelism();
  return { min: fixed ?? count, max: fixed ?? MAX_TASKS_PER_CPU * count, isIdle };
}
