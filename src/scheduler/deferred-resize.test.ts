import { expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { resizeEvaluationOf } from "../api/rules/deferred-resize.ts";
import { nodes, pods } from "../client/resources.ts";
import { until } from "../testing/until.ts";
import { clusterWith, node, pod } from "./testing.ts";

type Cluster = Awaited<ReturnType<typeof clusterWith>>;

const running = (
  name: string,
  cpu: string,
  priority: number,
  spec: Partial<coreV1.PodSpec> = {},
): coreV1.Pod => ({
  ...pod(name, { requests: { cpu }, spec: { nodeName: "n", priority, ...spec } }),
  status: { phase: "Running" },
});

/** A pod that has one CPU and waits for more. */
function deferred(
  name: string,
  cpu: string,
  priority: number,
  spec: Partial<coreV1.PodSpec> = {},
): coreV1.Pod {
  const has = { cpu: "1" };
  const container = {
    name: "c",
    image: "",
    imageID: "",
    ready: true,
    restartCount: 0,
    allocatedResources: has,
    resources: { requests: has },
  };
  const conditions = [{ type: "PodResizePending", status: "True", reason: "Deferred" }];
  return {
    ...running(name, cpu, priority, spec),
    status: { phase: "Running", conditions, containerStatuses: [container] },
  };
}

async function clusterOf(
  kubernetesVersion: "1.37" | "1.38",
  n: coreV1.Node,
  ...existing: coreV1.Pod[]
): Promise<Cluster> {
  const c = await clusterWith({ kubernetesVersion }, n, node("other", { cpu: "1" }));
  for (const p of existing) {
    // A resized pod is past its first generation.
    const created = await c.create({ ...p, spec: { ...p.spec, activeDeadlineSeconds: 600 } });
    await c.api.patch({ ...pods, namespace: "default", name: created.metadata.name! }, "merge", {
      spec: { activeDeadlineSeconds: 500 },
    });
  }
  return c;
}

const staying = async ({ api }: Cluster) =>
  (await api.list<coreV1.Pod>(pods)).items
    .flatMap(({ metadata }) => (metadata.deletionTimestamp ? [] : [metadata.name]))
    .sort();
const evaluation = (c: Cluster, name: string) =>
  until("the evaluation", async () => resizeEvaluationOf(await c.get(name)));
const preempted = (c: Cluster, name: string) =>
  until("a victim", async () => (await c.get(name)).metadata.deletionTimestamp);
const warning = (c: Cluster) =>
  until("a warning", async () =>
    (await c.events()).find((e) => e.startsWith("Warning FailedScheduling")),
  );

test("the least important pod makes room for a deferred resize, which is then marked as evaluated", async () => {
  await using c = await clusterOf(
    "1.38",
    node("n"),
    running("low", "1", 1),
    running("middle", "2", 2),
    deferred("p", "2", 9),
  );
  await preempted(c, "low");
  expect(resizeEvaluationOf(await c.get("p"))).toBeUndefined();
  await c.remove("low");
  await evaluation(c, "p");
  expect(await staying(c)).toEqual(["middle", "p"]);
  const { status } = await c.get("p");
  expect(status?.nominatedNodeName).toBeUndefined();
  expect(resizeEvaluationOf(await c.get("p"))?.observedGeneration).toBe(2);
});

test("other pods' deferred resizes, taints and the pod's own usage are ignored", async () => {
  const full = node("n", { pods: "2", taints: [{ key: "k", effect: "NoSchedule" }] });
  await using c = await clusterOf(
    "1.38",
    full,
    deferred("low", "4", 1, { schedulerName: "another" }),
    deferred("p", "3", 9),
  );
  await evaluation(c, "p");
  expect(await staying(c)).toEqual(["low", "p"]);
  expect(resizeEvaluationOf(await c.get("low"))).toBeUndefined();
});

test.each([
  ["No preemption victims found for pod resize", 1, {}],
  ["not eligible due to preemptionPolicy=Never", 9, { preemptionPolicy: "Never" }],
] as const)("a resize waits for room: %s", async (reason, priority, spec) => {
  await using c = await clusterOf(
    "1.38",
    node("n"),
    running("low", "3", 1),
    deferred("p", "2", priority, spec),
  );
  const message = await warning(c);
  expect(message).toContain("0/1 nodes are available: 1 Insufficient cpu.");
  expect(message).toContain(reason);
  expect(await staying(c)).toEqual(["low", "p"]);
  await c.remove("low");
  await evaluation(c, "p");
});

test("no pod is preempted for a resize until the node's policy allows it", async () => {
  const closed = {
    ...node("n"),
    spec: { podPreemptionPolicy: { disableResizePreemption: ["example.com/a"] } },
  };
  await using c = await clusterOf("1.38", closed, running("low", "3", 1), deferred("p", "2", 9));
  expect(await warning(c)).toContain("node had resize preemption disabled");
  expect(await staying(c)).toEqual(["low", "p"]);
  await c.api.patch({ ...nodes, name: "n" }, "merge", { spec: { podPreemptionPolicy: null } });
  await preempted(c, "low");
});

test("before 1.38 the scheduler leaves a deferred resize alone", async () => {
  await using c = await clusterOf("1.37", node("n"), running("low", "3", 1), deferred("p", "2", 9));
  await c.create(pod("later"));
  await c.bound("later");
  expect(await staying(c)).toEqual(["later", "low", "p"]);
  expect((await c.events()).filter((e) => !e.startsWith("Normal Scheduled"))).toEqual([]);
});
