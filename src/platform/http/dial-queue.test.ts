import { expect, test } from "bun:test";
import { setImmediate as turn } from "node:timers/promises";
import { DialQueue, MAX_DIALING } from "./dial-queue.ts";

test("each slot passes to one waiting attempt, none to an aborted one, and all come back", async () => {
  const queue = new DialQueue();
  const running: (() => void)[] = [];
  const start = (signal?: AbortSignal): Promise<void> =>
    queue.run(() => new Promise<void>((resolve) => running.push(resolve)), signal);
  const finish = async (count: number): Promise<number> => {
    for (const end of running.splice(0, count)) end();
    await turn();
    return running.length;
  };
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < MAX_DIALING + 2; i++) void start();
    await expect(start(AbortSignal.abort())).rejects.toThrow("aborted");
    expect(await finish(0)).toBe(MAX_DIALING);
    expect(await finish(1)).toBe(MAX_DIALING);
    expect(await finish(MAX_DIALING)).toBe(1);
    expect(await finish(1)).toBe(0);
  }
});
