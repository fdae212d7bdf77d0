import { nextTurn } from "./timers.ts";

/**
 * Bounds of the milliseconds that a loop runs before it yields. Each slice is as long as the
 * preceding pause, so that a busy thread does not starve the loop.
 */
const MIN_SLICE = 1;
const MAX_SLICE = 50;

/**
 * Visits each item, and lets the event loop run in between.
 * @param onResume called after each pause
 */
export async function forEachInSlices<T>(
  items: Iterable<T>,
  visit: (item: T) => void,
  onResume?: () => void,
): Promise<void> {
  let end = performance.now() + MIN_SLICE;
  for (const item of items) {
    visit(item);
    const paused = performance.now();
    if (paused < end) continue;
    await nextTurn();
    onResume?.();
    const now = performance.now();
    end = now + Math.min(Math.max(now - paused, MIN_SLICE), MAX_SLICE);
  }
}
