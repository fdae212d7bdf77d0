import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { RuntimePod } from "../../pod/runtime-pod.ts";
import { container, makePod, runtimePod, sandbox } from "../../pod/testing.ts";
import { podOptions } from "../pod/settings.ts";
import { ReadyDelay } from "./ready-delay.ts";

/** A pod whose container has just started. `runtime.now` is what a read of the runtime finds. */
function started(fields: Partial<coreV1.Container> = {}, isReportedReady = false) {
  const clock = new SimulatedClock();
  const run = { ...container("a"), startedAt: clock.now() };
  const runtime: { now?: RuntimePod | undefined } = { now: runtimePod([sandbox()], [run]) };
  const working = Promise.withResolvers<void>();
  const delay = new ReadyDelay({
    delay: podOptions.unprobedReadyDelay.fallback,
    refresh: async () => runtime.now ?? Promise.reject(new Error("the runtime is down")),
    whenWorking: () => working.promise,
    onChecked() {},
    clock,
  });
  const status = { name: "a", containerID: `kubun://${run.id}`, ready: isReportedReady };
  const pod = makePod({ containers: [{ name: "a", ...fields }] });
  delay.sync({ ...pod, status: { containerStatuses: [status as never] } }, runtime.now!);
  const waitsAfter = async (ms: number): Promise<boolean> => {
    clock.advance(ms);
    await nextTurn();
    return delay.isWaiting(pod.metadata.uid!);
  };
  return { runtime, waitsAfter, working };
}

test.each([{}, { livenessProbe: { exec: {} } }])(
  "a container with %j delays the status until it has run for a second",
  async (fields) => {
    const { waitsAfter } = started(fields);
    expect([await waitsAfter(999), await waitsAfter(1)]).toEqual([true, false]);
  },
);

test.each(["readinessProbe", "startupProbe"])(
  "a container with a %s does not wait",
  async (name) => {
    expect(await started({ [name]: { exec: {} } }).waitsAfter(0)).toBe(false);
  },
);

test("a container that is seen to work waits no longer", async () => {
  const { working, waitsAfter } = started();
  expect(await waitsAfter(100)).toBe(true);
  working.resolve();
  await nextTurn();
  expect(await waitsAfter(1)).toBe(false);
});

test("the status waits while the runtime cannot be asked", async () => {
  const { runtime, waitsAfter } = started();
  const running = runtime.now;
  runtime.now = undefined;
  expect(await waitsAfter(1000)).toBe(true);
  runtime.now = running;
  expect(await waitsAfter(1000)).toBe(false);
});

test("a container that was ready before the kubelet restarted stays so", async () => {
  expect(await started({}, true).waitsAfter(0)).toBe(false);
});
