import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { type DescribeRequest, StallMonitor, TICK } from "./stalls.ts";

const request =
  (resource: string): DescribeRequest =>
  () => ({
    labels: { verb: "POST", group: "", resource },
    path: `/api/v1/${resource}`,
    user: "jane",
  });

/**
 * Runs the thread through spans of work, then lets the timer tick. Returns the counts of the
 * metric.
 */
function counts(...spans: [cause: DescribeRequest | undefined, milliseconds: number][]): string[] {
  const clock = new SimulatedClock();
  const monitor = new StallMonitor(clock, () => clock.elapsed());
  monitor.start();
  for (const [cause, milliseconds] of spans) {
    monitor.mark(cause);
    clock.advance(milliseconds);
  }
  monitor.tick();
  monitor.stop();
  return monitor.metrics().match(/_count.*/g) ?? [];
}

test("a timer that is on time is no stall", () => {
  expect(counts([request("pods"), TICK + 20])).toEqual([]);
});

test("a stall is attributed to the request that ran longest, not to the last one", () => {
  expect(counts([request("nodes"), 5], [request("pods"), 900], [request("secrets"), 5])).toEqual([
    '_count{verb="POST",group="",resource="pods"} 1',
  ]);
});

test("a stall between requests has no labels", () => {
  expect(counts([request("pods"), 5], [undefined, 900])).toEqual([
    '_count{verb="",group="",resource=""} 1',
  ]);
});
