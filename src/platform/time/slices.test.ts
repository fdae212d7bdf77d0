import { expect, test } from "bun:test";
import { Slices } from "./slices.ts";
import { nextTurn } from "./timers.ts";

/** Runs loops whose items take 1 ms each. Returns their time in each turn of the event loop. */
async function turnsOf(loops: number, otherWork: number): Promise<number[]> {
  let time = 0;
  let left = loops * 500;
  const visit = (): void => {
    time++;
    left--;
  };
  const clock = { elapsed: () => time };
  for (let i = 0; i < loops; i++) void new Slices({ clock }).forEach(Array(500).keys(), visit);
  const turns: number[] = [];
  while (left > 0) {
    time += otherWork;
    const before = left;
    await nextTurn();
    turns.push(before - left);
  }
  return turns;
}

test("a loop gets as much time as the other work, and at least a millisecond", async () => {
  expect(Math.max(...(await turnsOf(1, 0)))).toBe(1);
  expect(Math.max(...(await turnsOf(1, 20)))).toBe(20);
});

test("the slices of many loops do not add up", async () => {
  expect(Math.max(...(await turnsOf(10, 1000)))).toBeLessThanOrEqual(100);
  expect(Math.max(...(await turnsOf(10, 0)))).toBeLessThanOrEqual(20);
});
