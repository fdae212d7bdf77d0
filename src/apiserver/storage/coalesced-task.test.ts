import { expect, test } from "bun:test";
import { CoalescedTask } from "./coalesced-task.ts";

test("calls that come while the work runs share one run that begins after them", async () => {
  const runs: PromiseWithResolvers<number>[] = [];
  const shared = new CoalescedTask(() => {
    runs.push(Promise.withResolvers<number>());
    return runs.at(-1)!.promise;
  });
  const first = shared.call();
  const later = [shared.call(), shared.call()];
  expect(runs).toHaveLength(1);
  runs[0]!.resolve(1);
  expect(await first).toBe(1);
  expect(runs).toHaveLength(2);
  expect(shared.isIdle).toBe(false);
  // The second run has begun, so a new call needs a third.
  const last = shared.call();
  runs[1]!.reject(new Error("no"));
  for (const call of later) expect(call).rejects.toThrow("no");
  await Promise.allSettled(later);
  runs[2]!.resolve(3);
  expect(await last).toBe(3);
  expect(runs).toHaveLength(3);
  expect(shared.isIdle).toBe(true);
});
