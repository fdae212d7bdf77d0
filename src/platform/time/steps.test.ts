import { expect, test } from "bun:test";
import { Slices } from "./slices.ts";
import { runCooperatively } from "./steps.ts";

test.each([
  [0, 0],
  [1, 10],
  [10, 100],
])("100 steps of %d ms pause %d times", async (stepTime, expected) => {
  let time = 0;
  let pauses = 0;
  function* work(): Generator<void, string> {
    for (let i = 0; i < 100; i++) {
      time += stepTime;
      yield;
    }
    return "done";
  }
  const clock = { elapsed: () => time };
  const slices = new Slices({ minimum: 10, clock, onResume: () => pauses++ });
  expect([await runCooperatively(work(), slices), pauses]).toEqual(["done", expected]);
});
