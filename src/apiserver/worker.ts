// The entry of the worker thread for large requests (offload/thread.ts).
import { runtime } from "../platform/runtime/runtime.ts";
import { errorOutcome, type TaskOutcome } from "./offload/outcome.ts";
import { runMessage, type WorkerMessage } from "./worker-tasks.ts";

/**
 * A task that takes this many milliseconds leaves tens of MiB of garbage, so the garbage collector
 * runs after it. That stops only this thread.
 */
const LONG_TASK = 50;

self.onmessage = async ({ data }: MessageEvent<WorkerMessage>) => {
  const started = performance.now();
  try {
    self.postMessage({ value: await runMessage(data) } satisfies TaskOutcome);
  } catch (error) {
    self.postMessage(errorOutcome(error));
  }
  if (performance.now() - started > LONG_TASK) setTimeout(() => runtime.collectGarbage());
};
