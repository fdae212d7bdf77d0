/**
 * Calls `fn` `count` times in batches of `first`, twice as many, and so on, each batch at once, and
 * stops after the first batch with a failure: a template that the apiserver
 * refuses costs one request and not a thousand.
 * @returns The first failure, if there was one.
 */
export async function slowStart(count: number, fn: (i: number) => Promise<void>, first = 1): Promise<{ error?: unknown }> {
  let done = 0;
  for (let size = Math.min(count, first); size > 0; size = Math.min(2 * size, count - done)) {
    const batch = Array.from({ length: size }, (_, i) => fn(done + i));
    const failure = (await Promise.allSettled(batch)).find((result) => result.status === "rejected");
    if (failure) return { error: failure.reason };
    done += size;
  }
  return {};
}
