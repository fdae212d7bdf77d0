import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { container, makePod, probeResults, runtimePod, sandbox } from "../../pod/testing.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { RunningClock } from "../../testing/running-clock.ts";
import { StartFailures } from "../model/start-failures.ts";
import type { PodContext } from "./context.ts";
import { PodWorker } from "./worker.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "worker-"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** A node on which each pod removal step fails once. */
function flakyNode(clock = new SimulatedClock()) {
  const tried = new Map<string, number>();
  const step = async (name: string): Promise<void> => {
    const times = (tried.get(name) ?? 0) + 1;
    tried.set(name, times);
    if (times === 1) throw new Error(`${name} failed`);
  };
  const rt = runtimePod([sandbox()], []);
  const context = {
    clock,
    pleg: { get: () => rt, refresh: async () => rt },
    cri: {
      runtime: { stopPodSandbox: async () => {}, removePodSandbox: () => step("removePodSandbox") },
    },
    probes: {
      sync() {},
      remove() {},
      delaysStatus: () => false,
      started: () => false,
      ready: () => false,
    },
    statuses: { forget() {} },
    volumes: {
      tearDown: (_: string, keep: boolean) => step(`tearDown, ${keep ? "keeping" : "removing"}`),
    },
    cgroups: { updateQosShares: async () => {}, remove: async () => {} },
    claims: { unprepare: () => step("unprepare") },
    objects: { release() {}, unpin() {} },
    backoff: { resetByPrefix() {} },
    images: { forget() {} },
    events: { event() {} },
    log: logger("worker-test"),
    runtimeName: "test",
    hostIPs: ["10.0.0.1"],
    deviceHealth: () => [],
    node: {
      rootDir: dir,
      podLogsDir: join(dir, "logs"),
      cgroupRoot: "/",
      hostname: "n1",
      clusterDomain: "cluster.local",
      memory: 1,
      gates: defaultGates,
    },
    dns: () => ({
      clusterDns: [],
      clusterDomain: "cluster.local",
      host: { servers: [], searches: [], options: [] },
    }),
  } as unknown as PodContext;
  return { context, tried, clock };
}

test("a pod is removed even if each step fails once", async () => {
  using clock = new RunningClock();
  const { context, tried } = flakyNode(clock);
  const logs = join(dir, "logs", "ns_p_u1");
  mkdirSync(logs, { recursive: true });
  const done = Promise.withResolvers<string>();
  const worker = new PodWorker(context, makePod(), done.resolve);
  worker.remove();
  expect(await done.promise).toBe("u1");
  expect(tried.get("unprepare")).toBe(2);
  expect(tried.get("removePodSandbox")).toBe(2);
  expect(tried.get("tearDown, removing")).toBeGreaterThan(1);
  expect(existsSync(logs)).toBe(false);
});

test("tokens that expired during a suspend are renewed within a minute of the resume", async () => {
  const { context, clock } = flakyNode();
  const rt = runtimePod([sandbox()], [container("a")]);
  let until = clock.now() + 48 * 60_000;
  const renewed: number[] = [];
  const refresh = async () => {
    renewed.push(clock.now());
    until = clock.now() + 48 * 60_000;
  };
  Object.assign(context, {
    pleg: { get: () => rt, refresh: async () => rt },
    volumes: { nextRenewalTime: () => until, refresh },
  });
  Object.assign(context.statuses, { set() {} });
  Object.assign(context.probes, probeResults());
  const pod = makePod({
    containers: [
      { ...makePod().spec.containers[0]!, volumeMounts: [{ name: "token", mountPath: "/token" }] },
    ],
    volumes: [{ name: "token", projected: { sources: [] } }],
  });
  const worker = new PodWorker(context, pod, () => {});
  try {
    worker.requestSync();
    await nextTurn();
    renewed.length = 0;
    // Advance the wall clock but not the timers, as a suspend does.
    clock.stepWallClock(8 * 3_600_000);
    for (let seconds = 0; seconds < 62; seconds++) {
      clock.advance(1000);
      await nextTurn();
    }
    expect(renewed).toHaveLength(1);
  } finally {
    worker.stop();
  }
});

test("after a reboot, every old sandbox is stopped before a new one is created", async () => {
  const { context, clock } = flakyNode();
  const rt = runtimePod(
    [sandbox({ id: "s1", attempt: 1, ready: false }), sandbox({ id: "s0", ready: false })],
    [],
  );
  const stopped: string[] = [];
  const stoppedAtCreation = Promise.withResolvers<string[]>();
  const nothing = async (): Promise<void> => {};
  Object.assign(context, {
    pleg: { get: () => rt, refresh: async () => rt },
    images: { ensure: nothing },
    startCounts: { add() {} },
    startFailures: new StartFailures(),
    volumes: { podDir: () => dir, nextRenewalTime() {} },
    claims: { prepare: nothing },
    cgroups: { updateQosShares: nothing, create: nothing },
    statuses: { set() {} },
    node: { ...context.node, userNamespaces: { getOrCreateMappings() {} } },
  });
  Object.assign(context.cri.runtime, {
    stopPodSandbox: async ({ podSandboxId }: { podSandboxId: string }) =>
      stopped.push(podSandboxId),
    status: async () => ({ status: { conditions: [{ type: "NetworkReady", status: true }] } }),
    runPodSandbox: () => new Promise(() => stoppedAtCreation.resolve([...stopped])),
  });
  const worker = new PodWorker(context, makePod(), () => {});
  try {
    worker.requestSync();
    expect(await stoppedAtCreation.promise).toEqual(["s1", "s0"]);
  } finally {
    const stopping = worker.stop();
    clock.advance(200);
    await stopping;
  }
});

test("an eviction that outlasts its grace period records ExceededGracePeriod", async () => {
  const { context, clock } = flakyNode();
  const reasons: string[] = [];
  context.events.event = (_object, _type, reason) => void reasons.push(reason);
  const worker = new PodWorker(context, makePod(), () => {});
  worker.pause();
  worker.terminate({ reason: "Evicted", message: "", grace: 20 });
  clock.advance(29_000);
  expect(reasons).toEqual([]);
  clock.advance(1000);
  expect(reasons).toEqual(["ExceededGracePeriod"]);
  await worker.stop();
});
