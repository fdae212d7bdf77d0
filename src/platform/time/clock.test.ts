import { expect, test } from "bun:test";
import { join } from "node:path";
import { every, SimulatedClock } from "./clock.ts";
import { nextTurn } from "./timers.ts";

test("every repeats its work until it is canceled, also by the work itself", () => {
  const clock = new SimulatedClock(0);
  const times: number[] = [];
  const timer = every(clock, 100, () => {
    if (times.push(clock.elapsed()) === 3) timer.cancel();
  });
  clock.advance(1000);
  expect(times).toEqual([100, 200, 300]);
});

test("every skips the periods in which its work is still running", async () => {
  const clock = new SimulatedClock(0);
  const work = Promise.withResolvers<void>();
  const times: number[] = [];
  every(clock, 100, () => {
    times.push(clock.elapsed());
    return work.promise;
  });
  clock.advance(1000);
  work.resolve();
  await nextTurn();
  clock.advance(100);
  expect(times).toEqual([100, 1100]);
});

test("a timer keeps the process alive unless it has UNREF", async () => {
  const program = `
    const { every, realClock, UNREF, wait } = await import(process.argv[1]);
    every(realClock, 1, () => {}, UNREF);
    wait(realClock, 2 ** 40, undefined, UNREF).then(() => console.log("too early"));
    realClock.after(20, () => console.log("fired"));`;
  const child = Bun.spawn([process.execPath, "-e", program, join(import.meta.dir, "clock.ts")]);
  expect(await new Response(child.stdout).text()).toBe("fired\n");
  expect(await child.exited).toBe(0);
});
