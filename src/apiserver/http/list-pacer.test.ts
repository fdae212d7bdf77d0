import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { ListPacer } from "./list-pacer.ts";

test("a list rests only while short requests are frequent, and never for long", () => {
  const clock = new SimulatedClock();
  const pacer = new ListPacer(clock);
  const restsAfterRequests = (interval: number): number[] => {
    for (let i = 0; i < 3; i++) {
      clock.advance(interval);
      pacer.recordShortResponse();
    }
    return [0.1, 2, 100].map((worked) => pacer.restAfter(worked));
  };
  expect(restsAfterRequests(20)).toEqual([0, 0, 0]);
  expect(restsAfterRequests(1)).toEqual([1, 2, 4]);
  clock.advance(20);
  expect(pacer.restAfter(2)).toBe(0);
});
