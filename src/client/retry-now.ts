// Interruptible retry delays. When the API server is reachable again, retryNow() ends all of the process's pending delays.
import { type Clock, wait } from "../platform/time/clock.ts";

const waiting = new Set<AbortController>();

/** As `wait`, but also resolves at the next `retryNow`. */
export async function waitToRetry(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  const early = new AbortController();
  const abort = () => early.abort();
  waiting.add(early);
  signal.addEventListener("abort", abort);
  await wait(clock, ms, early.signal);
  signal.removeEventListener("abort", abort);
  waiting.delete(early);
}

export function retryNow(): void {
  for (const early of waiting) early.abort();
}
