/**
 * Calls `poll` repeatedly, with a pause before each call, and without keeping the process alive. Returns a function
 * that stops polling, even during a call.
 * @param pause milliseconds
 */
export function startPolling(pause: () => number, poll: () => Promise<void>): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let ended = false;
  const again = () => {
    if (ended) return;
    timer = setTimeout(() => void poll().finally(again), pause());
    timer.unref?.();
  };
  again();
  return () => {
    ended = true;
    clearTimeout(timer);
  };
}
