/** The maximum number of concurrent requests. */
export const MAX_REQUESTS = 32;

/**
 * Calls `work` for each item, at most `concurrency` at a time. After a failure, waits for the calls
 * in flight and then rejects.
 */
export async function inParallel<T>(
  items: readonly T[],
  work: (item: T) => Promise<void>,
  concurrency = MAX_REQUESTS,
): Promise<void> {
  let next = 0;
  let failed = false;
  const worker = async () => {
    while (next < items.length && !failed) {
      try {
        await work(items[next++]!);
      } catch (error) {
        failed = true;
        throw error;
      }
    }
  };
  const done = await Promise.allSettled(
    Array.from({ length: Math.min(concurrency, items.length) }, worker),
  );
  const failure = done.find((d) => d.status === "rejected");
  if (failure) throw failure.reason;
}
