import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { restoredPod } from "../../pod/runtime-pod.ts";
import { container, exited, makePod, runtimePod, sandbox } from "../../pod/testing.ts";
import { GracePeriod } from "./grace.ts";
import {
  gracePeriod,
  type KillContext,
  killContainer,
  killPod,
  resetContainers,
} from "./killer.ts";

const clock = new SimulatedClock();

/** A runtime that records calls. Hooks and stops wait for `work`. */
function node(
  work: { hook?: () => Promise<unknown>; stop?: (id: string) => Promise<unknown> } = {},
) {
  const requests: string[] = [];
  const events: string[] = [];
  const runtime = {
    execSync: async ({ containerId }: { containerId: string }) => {
      requests.push(`hook ${containerId}`);
      await work.hook?.();
      return { exitCode: 0, stdout: Buffer.alloc(0), stderr: Buffer.alloc(0) };
    },
    stopContainer: async ({ containerId, timeout }: { containerId: string; timeout: bigint }) => {
      requests.push(`stop ${containerId} ${timeout}`);
      await work.stop?.(containerId);
      requests.push(`ended ${containerId}`);
    },
    removeContainer: async ({ containerId }: { containerId: string }) =>
      requests.push(`remove ${containerId}`),
    stopPodSandbox: async () => requests.push("stop sandbox"),
  };
  const event = (_: unknown, __: string, reason: string, message: string) =>
    events.push(`${reason}: ${message}`);
  const context = {
    cri: { runtime },
    events: { event },
    hostIPs: [],
    clock,
    log: logger("killer-test"),
  } as unknown as KillContext;
  return { context, requests, events };
}

const preStop = { exec: { command: ["save"] } };
const hooked = (name: string, more: Partial<coreV1.Container> = {}): coreV1.Container => ({
  name,
  lifecycle: { preStop },
  ...more,
});
const never = () => new Promise(() => {});

test.each([
  [30, undefined, 30],
  [undefined, undefined, 30],
  [0, undefined, 1],
  [-5, undefined, 1],
  [30, 1, 1],
  [30, 0, 1],
  [30, 60, 60],
])(
  "a pod with a grace period of %p seconds that is deleted with %p gets %p",
  (promised, deletion, seconds) => {
    const metadata =
      deletion === undefined
        ? {}
        : { deletionTimestamp: "2026-01-01T00:00:00Z", deletionGracePeriodSeconds: deletion };
    expect(gracePeriod(makePod({ terminationGracePeriodSeconds: promised }, metadata))).toBe(
      seconds,
    );
  },
);

test.each([
  [0, 2],
  [1, 2],
  [2, 2],
  [30, 30],
])(
  "a grace period of %p seconds leaves %p between the stop signal and SIGKILL",
  async (given, seconds) => {
    const { context, requests } = node();
    await killContainer(context, {
      pod: makePod(),
      container: container("a"),
      grace: new GracePeriod(given, clock),
    });
    expect(requests[0]).toBe(`stop a-0 ${seconds}`);
  },
);

test("a hook that uses the whole grace period leaves two seconds for the program", async () => {
  const { context, requests, events } = node({ hook: never });
  const killed = killContainer(context, {
    pod: makePod({ containers: [hooked("a")] }),
    container: container("a"),
    grace: new GracePeriod(30, clock),
  });
  clock.advance(30_000);
  await killed;
  expect(requests.slice(0, 2)).toEqual(["hook a-0", "stop a-0 2"]);
  expect(events).toEqual(["Killing: Stopping container a"]);
});

test("a failing hook does not block termination", async () => {
  const { context, requests, events } = node();
  const lifecycle = { preStop: { httpGet: { port: "none" } } };
  await killContainer(context, {
    pod: makePod({ containers: [{ name: "a", lifecycle }] }),
    container: container("a"),
    grace: new GracePeriod(9, clock),
  });
  expect(requests).toEqual(["stop a-0 9", "ended a-0"]);
  expect(events).toEqual([
    "Killing: Stopping container a",
    "FailedPreStopHook: PreStopHook failed",
  ]);
});

test("a shorter grace period stops a container sooner, but lets its hook finish first", async () => {
  const hook = Promise.withResolvers<void>();
  const stop = Promise.withResolvers<void>();
  const { context, requests } = node({ hook: () => hook.promise, stop: () => stop.promise });
  const grace = new GracePeriod(60, clock);
  const killed = killContainer(context, {
    pod: makePod({ containers: [hooked("a")] }),
    container: container("a"),
    grace,
  });
  grace.shorten(20);
  await nextTurn();
  expect(requests).toEqual(["hook a-0"]);
  hook.resolve();
  await nextTurn();
  grace.shorten(40);
  grace.shorten(5);
  stop.resolve();
  await killed;
  expect(requests.slice(0, 3)).toEqual(["hook a-0", "stop a-0 20", "stop a-0 5"]);
});

test("sidecars end last and in reverse; their hooks run at once", async () => {
  const { context, requests } = node({ stop: nextTurn });
  const sidecar = (name: string) => hooked(name, { restartPolicy: "Always" });
  const pod = makePod({
    initContainers: [sidecar("s"), { name: "i" }, sidecar("t")],
    containers: [{ name: "a" }],
  });
  const live = [container("a"), container("s"), container("t"), exited("i", 0)];
  await killPod(context, pod, runtimePod([sandbox()], live), new GracePeriod(10, clock));
  expect(requests).toEqual([
    ...["stop a-0 10", "hook t-0", "hook s-0", "ended a-0"],
    ...["stop t-0 10", "ended t-0", "stop s-0 10", "ended s-0", "stop sandbox"],
  ]);
});

test("an orphaned pod keeps its grace period and hooks", () => {
  const termination = { grace: 45, preStop, ports: [{ name: "web", containerPort: 80 }] };
  const pod = restoredPod(
    runtimePod([sandbox()], [container("a", { termination }), container("b")]),
  );
  expect(gracePeriod(pod)).toBe(45);
  expect(pod.spec.containers).toEqual([
    { name: "a", lifecycle: { preStop }, ports: termination.ports },
    { name: "b" },
  ]);
  expect(gracePeriod(restoredPod(runtimePod([], [])))).toBe(30);
});

test("a restart of all containers gives each two seconds, and runs no hook", async () => {
  const { context, requests } = node();
  await resetContainers(context, makePod({ containers: [hooked("a")] }), [
    container("a", { id: "a" }),
  ]);
  expect(requests).toEqual(["stop a 2", "ended a", "remove a"]);
});
