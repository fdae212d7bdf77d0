// Interruptible retry delays. When the API server is reachable again, retryNow() ends all of the
// process's pending delays.
import { type Clock, wait } from "../platform/time/clock.ts";

const pendingDelays = new Set<AbortController>();

/** As `wait`, but also resolves at the next `retryNow`. */
export async function waitToRetry(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return;
  const interrupt = new AbortController();
  const abort = () => interrupt.abort();
  pendingDelays.add(interrupt);
  signal.addEventListener("abort", abort);
  await wait(clock, ms, interrupt.signal);
  signal.removeEventListener("abort", abort);
  pendingDelays.delete(interrupt);
}

export function retryNow(): void {
  for (const interrupt of pendingDelays) interrupt.abort();
}
