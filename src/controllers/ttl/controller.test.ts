import { expect, test } from "bun:test";
import { boundaryStep } from "./controller.ts";

test("the TTL does not flap at the boundary between two cluster sizes", () => {
  const sizes = [1, 100, 101, 95, 89, 501, 460, 5000, 1800, 1799, 1];
  let step = 0;
  expect(
    sizes.map((count) => {
      step = boundaryStep(count, step);
      return step;
    }),
  ).toEqual([0, 0, 1, 1, 0, 2, 2, 4, 4, 3, 0]);
});
