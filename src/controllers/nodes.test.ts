// Node lifecycle and pod garbage collection.
import { afterEach, describe, expect, spyOn, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { nodes, pods, resource } from "../client/resources.ts";
import { Store } from "../client/store.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { CheckedManager } from "../testing/checked-manager.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import {
  computeZoneState,
  evictionRate,
  hasReported,
  nextTaints,
  unknownConditions,
  updateNodeHealth,
} from "./nodelifecycle/core.ts";
import { QUARANTINE_TIME, selectPodsToDelete } from "./podgc/core.ts";

const now = Date.UTC(2026, 0, 1);
const node = (
  ready?: "True" | "False" | "Unknown",
  taints: coreV1.Taint[] = [],
  overrides: Partial<coreV1.Node> = {},
): coreV1.Node => ({
  metadata: { name: "n", creationTimestamp: new Date(now - 5000).toISOString() },
  spec: { taints },
  status: {
    conditions: ready
      ? [{ type: "Ready", status: ready, lastHeartbeatTime: "t0", lastTransitionTime: "t0" }]
      : [],
  },
  ...overrides,
});
const keys = (taints: readonly coreV1.Taint[] | undefined) =>
  taints?.map((t) => `${t.key.replace("node.kubernetes.io/", "")}:${t.effect}`);

describe("the taints of a node", () => {
  const registered: coreV1.Taint = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" };
  const own: coreV1.Taint = { key: "dedicated", value: "x", effect: "NoSchedule" };
  const cases: [
    name: string,
    node: coreV1.Node,
    evict: "now" | "later" | "never",
    taints: string[] | undefined,
  ][] = [
    ["stay until its first status report", node(undefined, [registered]), "now", undefined],
    [
      "are removed when it is ready",
      node("True", [registered, own]),
      "later",
      ["dedicated:NoSchedule"],
    ],
    [
      "mark it not ready",
      node("False", [registered]),
      "now",
      ["not-ready:NoSchedule", "not-ready:NoExecute"],
    ],
    [
      "mark it unreachable",
      node("Unknown", [registered]),
      "now",
      ["unreachable:NoSchedule", "unreachable:NoExecute"],
    ],
    [
      "evict nothing until the rate limit allows it",
      node("Unknown"),
      "later",
      ["unreachable:NoSchedule"],
    ],
    [
      "switch between not-ready and unreachable",
      node("False", [{ key: "node.kubernetes.io/unreachable", effect: "NoExecute" }]),
      "later",
      ["not-ready:NoSchedule", "not-ready:NoExecute"],
    ],
    [
      "evict nothing any more when no node at all is ready",
      node("Unknown", [{ key: "node.kubernetes.io/unreachable", effect: "NoExecute" }]),
      "never",
      ["unreachable:NoSchedule"],
    ],
    [
      "follow cordoning",
      node("True", [], { spec: { unschedulable: true } }),
      "later",
      ["unschedulable:NoSchedule"],
    ],
    ["are not rewritten when correct", node("True", [own]), "later", undefined],
  ];
  for (const [name, n, evict, expected] of cases)
    test(name, () => expect(keys(nextTaints(n, evict, now))).toEqual(expected as string[]));
});

test("a Lease renewal or a status report is a heartbeat, but the controller's own update is not", () => {
  let h = updateNodeHealth(undefined, node("True"), "r1", now);
  expect(h.lastHeartbeatAt).toBe(now);
  h = updateNodeHealth(h, node("True"), "r2", now + 10_000);
  expect(h.lastHeartbeatAt).toBe(now + 10_000);
  h = updateNodeHealth(h, node("True"), "r2", now + 40_000);
  expect(h.lastHeartbeatAt).toBe(now + 10_000);
  expect(updateNodeHealth(h, node("True"), undefined, now + 50_000).lastHeartbeatAt).toBe(
    now + 10_000,
  );
  h = updateNodeHealth(h, node("Unknown"), "r2", now + 60_000);
  expect(h.lastHeartbeatAt).toBe(now + 10_000);
  h = updateNodeHealth(h, node("True"), "r2", now + 61_000);
  expect(h.lastHeartbeatAt).toBe(now + 61_000);
  const never = updateNodeHealth(undefined, node(), undefined, now);
  expect([never.lastHeartbeatAt, hasReported(never)]).toEqual([now - 5000, false]);
});

test("an unresponsive node's conditions become Unknown, with a reason that shows whether it ever reported", () => {
  const next = unknownConditions(node("True"), now)!;
  expect(next.map((c) => [c.type, c.status, c.reason])).toEqual([
    ["Ready", "Unknown", "NodeStatusUnknown"],
    ["MemoryPressure", "Unknown", "NodeStatusNeverUpdated"],
    ["DiskPressure", "Unknown", "NodeStatusNeverUpdated"],
    ["PIDPressure", "Unknown", "NodeStatusNeverUpdated"],
  ]);
  expect(unknownConditions({ ...node(), status: { conditions: next } }, now)).toBeUndefined();
});

test("many nodes lost at once slow eviction down", () => {
  expect([
    computeZoneState(3, 1, 0.55),
    computeZoneState(1, 3, 0.55),
    computeZoneState(0, 1, 0.55),
    computeZoneState(1, 2, 0.55),
  ]).toEqual(["Normal", "PartialDisruption", "FullDisruption", "Normal"]);
  const settings = {
    nodeEvictionRate: 0.1,
    secondaryNodeEvictionRate: 0.01,
    largeClusterSizeThreshold: 50,
    unhealthyZoneThreshold: 0.55,
  };
  expect(evictionRate("Normal", 100, settings)).toBe(0.1);
  expect(evictionRate("PartialDisruption", 51, settings)).toBe(0.01);
  expect(evictionRate("PartialDisruption", 50, settings)).toBe(0);
});

describe("the node controller", () => {
  const running: CheckedManager[] = [];
  afterEach(async () => {
    for (const m of running.splice(0)) await m.stop();
  });
  const start = async (...ready: ("True" | "False")[]) => {
    const clock = new SimulatedClock(now);
    const api = new MemoryApi(clock);
    for (const [i, status] of ready.entries()) {
      const created = await resource(api, nodes).create({ ...node(), metadata: { name: `n${i}` } });
      await resource(api, nodes).updateStatus({ ...created, status: node(status).status });
    }
    const manager = new CheckedManager({
      kubernetesVersion: DEFAULT_VERSION,
      transport: api,
      controllers: ["node-lifecycle-controller"],
      clock,
    });
    running.push(manager);
    await manager.start();
    const taintsOf = async (name: string) =>
      keys((await resource(api, nodes).get(name)).spec?.taints) ?? [];
    /** Advances the clock by this many seconds, letting the controller run in between. */
    const advanceSeconds = async (duration: number) => {
      for (let s = 0; s < duration; s += 5) {
        clock.advance(5000);
        await api.idle();
      }
    };
    return { api, clock, advanceSeconds, taintsOf };
  };

  test("does not evict from the only node when it stops reporting", async () => {
    const c = await start("True");
    await c.advanceSeconds(120);
    expect(await c.taintsOf("n0")).toEqual(["unreachable:NoSchedule"]);
  });

  test("does not count time in suspend as missed heartbeats", async () => {
    const c = await start("True", "True");
    await c.advanceSeconds(20);
    c.api.writes.length = 0;
    c.clock.stepWallClock(3_600_000);
    await c.advanceSeconds(20);
    expect(c.api.writes.filter((w) => w.target.resource === "nodes")).toEqual([]);
    await c.advanceSeconds(60);
    expect(await c.taintsOf("n0")).toEqual(["unreachable:NoSchedule"]);
  });
});

test("PodGC deletes orphaned pods, terminated pods over the threshold and unscheduled terminating pods", () => {
  const pod = (
    name: string,
    o: Partial<coreV1.PodSpec> = {},
    status: coreV1.PodStatus = {},
    deleted = false,
  ): coreV1.Pod => ({
    metadata: {
      name,
      creationTimestamp: new Date(now + Number(name.at(-1)) * 1000).toISOString(),
      ...(deleted ? { deletionTimestamp: "2026-01-01T00:00:00Z" } : {}),
    },
    spec: { containers: [], ...o },
    status,
  });
  const pods = [
    pod("orphan-1", { nodeName: "gone" }),
    pod("kept-2", { nodeName: "n" }),
    pod("unscheduled-3", {}, {}, true),
    pod("pending-4"),
    pod("done-5", { nodeName: "n" }, { phase: "Succeeded" }),
    pod("done-6", { nodeName: "n" }, { phase: "Failed" }),
    pod("done-7", { nodeName: "n" }, { phase: "Failed", reason: "Evicted" }),
  ];
  const nodeMissingSince = new Map<string, number>();
  const sync = (at: number) => {
    const { toDelete: doomed, nodesToVerify } = selectPodsToDelete({
      pods,
      nodes: [node("True")],
      threshold: 1,
      nodeMissingSince,
      now: at,
    });
    return [doomed.map((d) => `${d.pod.metadata.name} ${d.reason}`).sort(), nodesToVerify];
  };
  const finished = ["done-5 terminated", "done-7 terminated"];
  expect(sync(now)).toEqual([[...finished, "unscheduled-3 unscheduled"], []]);
  expect(sync(now + QUARANTINE_TIME)).toEqual([
    [...finished, "orphan-1 orphaned", "unscheduled-3 unscheduled"],
    ["gone"],
  ]);
});

test("PodGC finds orphaned pods without listing all pods", async () => {
  const clock = new SimulatedClock(now);
  const api = new MemoryApi(clock);
  await resource(api, nodes).create(node("True"));
  const all = resource(api, pods, "default");
  for (const [name, nodeName] of Object.entries({ kept: "n", orphan: "gone" }))
    await all.create({ metadata: { name }, spec: { containers: [], nodeName } });
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["pod-garbage-collector-controller"],
    clock,
  });
  await using _ = { [Symbol.asyncDispose]: () => manager.stop() };
  await manager.start();
  using list = spyOn(Store.prototype, "list");
  for (let round = 0; round < 5; round++) {
    clock.advance(20_000);
    await api.idle();
  }
  const listed = list.mock.results.flatMap(({ value }) => value as coreV1.Pod[]);
  expect(listed.map(({ metadata }) => metadata.name)).not.toContain("kept");
  expect((await all.list()).items.map(({ metadata }) => metadata.name)).toEqual(["kept"]);
});
