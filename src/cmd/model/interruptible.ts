import { setImmediate as nextTurn } from "node:timers/promises";

/**
 * Throws at the next item after SIGINT or SIGTERM, so that the consumer can clean up. A second
 * signal ends the process.
 */
export async function* interruptible<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
  let isInterrupted = false;
  const interrupt = () => {
    if (isInterrupted) process.exit(1);
    isInterrupted = true;
  };
  process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
  try {
    for await (const item of items) {
      await nextTurn();
      if (isInterrupted) throw new Error("interrupted; nothing was changed");
      yield item;
    }
  } finally {
    process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
  }
}
