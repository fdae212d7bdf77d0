import { expect, test } from "bun:test";
import { internalError } from "../../api/status.ts";
import { SimulatedClock } from "../../platform/clock.ts";
import { until } from "../../testing/until.ts";
import { Progress, type StepEvent } from "../progress/progress.ts";
import { SetupStep } from "./setup-step.ts";

class Recorded extends Progress {
  readonly events: StepEvent[] = [];
  step(event: StepEvent): void {
    this.events.push(event);
  }
}

test("a write that the API refuses is reported, and retried until it succeeds", async () => {
  const [clock, progress] = [new SimulatedClock(), new Recorded()];
  let attempts = 0;
  const work = async () => {
    if (++attempts < 3) throw internalError("failed calling webhook");
  };
  const step = new SetupStep("add-ons", work, progress, clock);
  await step.start();
  expect(step.notReady()).toContain("failed calling webhook");
  expect(await step.rows()).toMatchObject([{ name: "add-ons", healthy: false }]);
  expect(progress.events).toMatchObject([{ name: "add-ons", state: "failed" }]);
  await until("the step to succeed", () => {
    clock.advance(2000);
    return step.notReady() === undefined;
  });
  expect(await step.rows()).toEqual([]);
  expect([attempts, clock.next]).toEqual([3, undefined]);
});

test("other errors fail the start", async () => {
  const step = new SetupStep("add-ons", () => Promise.reject(new Error("EACCES")), new Recorded());
  await expect(step.start()).rejects.toThrow("EACCES");
});
