import { setImmediate as nextTurn } from "node:timers/promises";

/**
 * Throws after SIGINT or SIGTERM, also while it waits for an item, so that the consumer can clean
 * up. A second signal ends the process.
 *
 * @param waits is aborted too. A consumer that waits for anything between two items needs it
 */
export async function* interruptible<T>(
  items: AsyncIterable<T>,
  waits?: AbortController,
): AsyncGenerator<T> {
  const source = items[Symbol.asyncIterator]();
  let interruption: Error | undefined;
  let endWait: ((error: Error) => void) | undefined;
  const interrupt = () => {
    if (interruption) process.exit(1);
    interruption = new Error("interrupted; nothing was changed");
    endWait?.(interruption);
    waits?.abort(interruption);
  };
  process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
  try {
    while (!interruption) {
      // A race with one lasting promise would keep every item in memory.
      const next = await new Promise<IteratorResult<T>>((resolve, reject) => {
        endWait = reject;
        source.next().then(resolve, reject);
      });
      if (next.done) return;
      await nextTurn();
      if (!interruption) yield next.value;
    }
    throw interruption;
  } finally {
    process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
    // A source that is stuck would not return, and the process is about to exit.
    if (!interruption) await source.return?.();
  }
}
