import { expect, test } from "bun:test";
import { internalError } from "../../api/status.ts";
import { HttpTransport } from "../../client/http.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { until } from "../../testing/until.ts";
import { DetachedProgress, Progress, type StepEvent } from "../processes/progress.ts";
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
  expect(await step.childStatuses()).toMatchObject([{ name: "add-ons", healthy: false }]);
  expect(progress.events).toMatchObject([{ name: "add-ons", state: "failed" }]);
  await until("the step to succeed", () => {
    clock.advance(2000);
    return step.notReady() === undefined;
  });
  expect(await step.childStatuses()).toEqual([]);
  expect([attempts, clock.nextTimerDelay]).toEqual([3, undefined]);
});

test("other errors fail the start", async () => {
  const step = new SetupStep("add-ons", () => Promise.reject(new Error("EACCES")), new Recorded());
  await expect(step.start()).rejects.toThrow("EACCES");
});

test("a write whose connection is dropped is repeated before the start goes on", async () => {
  let requests = 0;
  using server = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: {
      data(socket) {
        if (++requests < 3) socket.terminate();
        else
          socket.end(
            "HTTP/1.1 201 Created\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}",
          );
      },
    },
  });
  const api = new HttpTransport({ server: `http://127.0.0.1:${server.port}` });
  const step = new SetupStep(
    "write",
    () => api.create({ group: "", version: "v1", resource: "nodes" }, {}),
    new DetachedProgress(),
  );
  await step.start();
  expect([requests, step.notReady()]).toEqual([3, undefined]);
});
