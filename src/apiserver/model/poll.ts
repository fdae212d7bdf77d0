/**
 * Calls `poll` repeatedly, with a pause before each call, and without keeping the process alive. Returns a function
 * that stops polling, even during a call.
 * @param pause milliseconds
 */
export function startPolling(pause: () => number, poll: () => Promise<void>): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let ended = false;
  const scheduleNext = () => {
    if (ended) return;
    timer = setTimeout(() => void poll().finally(scheduleNext), pause());
    timer.unref?.();
  };
  scheduleNext();
  return () => {
    ended = true;
    clearTimeout(timer);
  };
}
