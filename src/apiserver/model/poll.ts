/**
 * Calls `poll` repeatedly, with a pause before each call, and without keeping the process alive.
 * Returns a function that stops polling, even during a call.
 * @param getInterval milliseconds
 */
export function startPolling(getInterval: () => number, poll: () => Promise<void>): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isStopped = false;
  const scheduleNext = () => {
    if (isStopped) return;
    timer = setTimeout(() => void poll().finally(scheduleNext), getInterval());
    timer.unref?.();
  };
  scheduleNext();
  return () => {
    isStopped = true;
    clearTimeout(timer);
  };
}
