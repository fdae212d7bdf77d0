import { waitAtMost } from "../../platform/time/wait.ts";

/**
 * Waits for the starts of all replicas, of which a minority may fail or hang. Rejects with the first
 * error once no majority is possible.
 * @param patience milliseconds that the others get after a majority has started
 */
export async function waitForMajority(
  starts: readonly Promise<unknown>[],
  patience: number,
): Promise<void> {
  const majority = Math.floor(starts.length / 2) + 1;
  const errors: unknown[] = [];
  let started = 0;
  await new Promise<void>((resolve, reject) => {
    const onStart = (): void => {
      if (++started === majority) resolve();
    };
    const onError = (error: unknown): void => {
      errors.push(error);
      if (starts.length - errors.length < majority) reject(errors[0]);
    };
    for (const start of starts) start.then(onStart, onError);
  });
  await waitAtMost(Promise.allSettled(starts), patience);
}
