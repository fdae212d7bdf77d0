// The queue retries an unschedulable pod only after an event that may help it. So after any changes
// and failed writes, its periodic retry of all such pods must have nothing left to do.
import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import {
  deviceClasses,
  nodes,
  persistentVolumeClaims,
  podDisruptionBudgets,
  pods,
  resourceClaims,
  storageClasses,
} from "../client/resources.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { rounds, seed, seeded } from "../testing/seed.ts";
import { eventually } from "../testing/until.ts";
import { clusterWith, node, pod } from "./testing.ts";

const RETRY_PERIOD = 10_000;
const MAX_BACKOFF = 100;
const apps = ["a", "b"];
const target = (name: string) => ({ ...pods, namespace: "default", name });

async function start(...initial: core.Node[]) {
  const clock = new SimulatedClock();
  const log = { info() {}, warn() {}, error() {} };
  const cluster = await clusterWith(
    { clock, log, recorder: { event() {} }, podMaxInUnschedulablePodsDuration: RETRY_PERIOD },
    ...initial,
  );
  const { api } = cluster;
  await api.create(storageClasses, {
    metadata: { name: "late" },
    provisioner: "example.com/absent",
    volumeBindingMode: "WaitForFirstConsumer",
  });
  return {
    ...cluster,
    /** Lets time pass, and then waits until the scheduler has nothing to do. */
    async settle(ms = MAX_BACKOFF): Promise<void> {
      clock.advance(ms);
      for (let quiet = 0; quiet < 3;) {
        const writes = api.writes.length;
        for (let turn = 0; turn < 4 || !api.drained; turn++) await nextTurn();
        clock.advance(MAX_BACKOFF);
        quiet = api.writes.length === writes ? quiet + 1 : 0;
      }
    },
    /** Nothing provisions this volume, so its pod stays assumed. */
    async pendingVolume(name: string): Promise<Partial<core.PodSpec>> {
      await api.create(
        { ...persistentVolumeClaims, namespace: "default" },
        { metadata: { name }, spec: { storageClassName: "late" }, status: { phase: "Pending" } },
      );
      return { volumes: [{ name: "v", persistentVolumeClaim: { claimName: name } }] };
    },
  };
}

function refuse(): never {
  throw new Error("admission webhook denied the request");
}

function randomChanges(
  c: Awaited<ReturnType<typeof start>>,
  random: () => number,
): () => Promise<unknown> {
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
  const term = () => ({
    topologyKey: pick(["zone", "kubernetes.io/hostname"]),
    labelSelector: { matchLabels: { app: pick(apps) } },
  });
  const required = (...terms: core.PodAffinityTerm[]) => ({
    requiredDuringSchedulingIgnoredDuringExecution: terms,
  });
  const constraints = (): Partial<core.PodSpec>[] => [
    {},
    { nodeSelector: { zone: "x" } },
    { affinity: { podAffinity: required(term()) } },
    { affinity: { podAntiAffinity: required(term(), term()) } },
    { topologySpreadConstraints: [{ ...term(), maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" }] },
  ];
  let count = 0;
  const createPod = async () => {
    const name = `p${count++}`;
    const volume = random() < 0.2 ? await c.pendingVolume(name) : {};
    const created = pod(name, {
      requests: { cpu: pick(["1", "1", "2", "3"]) },
      hostPort: pick([0, 0, 0, 80]),
      spec: { priority: pick([0, 0, 1, 2]), ...pick(constraints()), ...volume },
    });
    created.metadata.labels = { app: pick(apps) };
    await c.create(created);
  };
  const changeNode = async () => {
    const name = pick(["n1", "n2", "n3"]);
    const next = node(name, {
      cpu: pick(["2", "4"]),
      labels: { zone: pick(["x", "y"]) },
      taints: random() < 0.2 ? [{ key: "busy", effect: "NoSchedule" }] : [],
      unschedulable: random() < 0.1,
    });
    if (!c.api.all(nodes).some((n) => n.metadata.name === name)) await c.api.create(nodes, next);
    else if (random() < 0.2) await c.api.delete({ ...nodes, name });
    else await c.api.update({ ...nodes, name, subresource: pick([undefined, "status"]) }, next);
  };
  const onPod = (change: (name: string, found: core.Pod) => unknown) => async () => {
    const found = pick(c.api.all<core.Pod>(pods));
    if (found) await change(found.metadata.name!, found);
  };
  const patch = (name: string, body: object, subresource?: string) =>
    c.api.patch({ ...target(name), subresource }, "merge", body);
  const finishDeletions = async () => {
    for (const { metadata } of c.api.all(pods))
      if (metadata.deletionTimestamp) await c.remove(metadata.name!);
  };
  const changes = [
    createPod,
    createPod,
    createPod,
    createPod,
    changeNode,
    changeNode,
    finishDeletions,
    onPod(c.remove),
    onPod((name) => c.api.delete(target(name))),
    onPod((name) => patch(name, { metadata: { labels: { app: pick(apps) } } })),
    onPod((name) => patch(name, { spec: { tolerations: [{ operator: "Exists" }] } })),
    onPod((name, { spec }) => spec.nodeName || patch(name, { spec: { nodeName: "n1" } })),
    onPod(
      (name, { spec }) => spec.nodeName && patch(name, { status: { phase: "Failed" } }, "status"),
    ),
  ];
  return () => pick(changes)();
}

/** Each of the fixed seeds has found a missing retry. */
const seeds = [
  87,
  153,
  194,
  236,
  246,
  270,
  575,
  585,
  860,
  ...Array.from({ length: rounds(15) }, (_, i) => seed + i),
];

test.each(seeds)(
  "retrying all unschedulable pods binds and preempts none (seed %d)",
  async (from) => {
    const random = seeded(from);
    await using c = await start(node("n1", { labels: { zone: "x" } }));
    const change = randomChanges(c, random);
    const placements = () =>
      c.api
        .all<core.Pod>(pods)
        .map(
          ({ metadata, spec }) =>
            `${metadata.name} on ${spec.nodeName}${metadata.deletionTimestamp ? ", terminating" : ""}`,
        );
    for (let step = 0; step < 30; step++) {
      await change();
      if (random() < 0.3) c.api.beforeWrite = () => random() < 0.5 && refuse();
      await c.settle();
      c.api.beforeWrite = undefined;
      await c.settle();
      const before = placements();
      await c.settle(RETRY_PERIOD);
      expect(placements()).toEqual(before);
    }
  },
);

const requests = { cpu: "3" };

test("deleting a pod that waits for its volume frees its node (kubernetes#134157)", async () => {
  await using c = await start(node("n1"));
  await c.create(pod("first", { requests, spec: await c.pendingVolume("data") }));
  await c.settle();
  await c.create(pod("second", { requests }));
  await c.refused("second");
  await c.remove("first");
  await c.settle();
  expect((await c.get("second")).spec.nodeName).toBe("n1");
});

test("a preemption is repeated after the victim's deletion failed (kubernetes#139162)", async () => {
  await using c = await start(node("n1"));
  await c.create(pod("victim", { requests, spec: { nodeName: "n1" } }));
  c.api.beforeWrite = (verb) => verb === "delete" && refuse();
  await c.create(pod("urgent", { requests, spec: { priority: 1 } }));
  await c.refused("urgent");
  c.api.beforeWrite = undefined;
  await c.settle();
  expect((await c.get("victim")).metadata.deletionTimestamp).toBeDefined();
});

test("a preemptor waits for a slow victim, and takes no other (kubernetes#134294, #134730, #134245)", async () => {
  await using c = await start(node("n1"), node("n2"));
  for (const nodeName of ["n1", "n2"])
    await c.create(pod(nodeName, { requests, spec: { nodeName } }));
  await c.create(pod("urgent", { requests, spec: { priority: 1 } }));
  await c.settle();
  await c.settle(RETRY_PERIOD);
  expect(c.api.writes.filter(({ verb }) => verb === "delete")).toHaveLength(1);
});

test("a slow report of a failure does not arrive after the binding (kubernetes#139602)", async () => {
  await using c = await start();
  const slow = Promise.withResolvers<void>();
  const patch = c.api.patch.bind(c.api);
  c.api.patch = (...args) => slow.promise.then(() => patch<never>(...args));
  await c.create(pod("p"));
  await c.settle();
  await c.api.create(nodes, node("n1"));
  await c.settle();
  slow.resolve();
  await c.settle();
  expect(c.api.writes.at(-1)).toMatchObject({
    verb: "update",
    object: { spec: { nodeName: "n1" } },
  });
});

const avoiding = (...terms: [app: string, topologyKey: string][]): core.Affinity => ({
  podAntiAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: terms.map(([app, topologyKey]) => ({
      topologyKey,
      labelSelector: { matchLabels: { app } },
    })),
  },
});

function labeled(app: string, spec: Partial<core.PodSpec> = {}, name = app): core.Pod {
  return { ...pod(name, { spec }), metadata: { name, labels: { app } } };
}

test("a pod is retried when one of its anti-affinity terms stops matching (kubernetes#139161)", async () => {
  await using c = await start(node("n1", { labels: { zone: "x" } }));
  await c.create(labeled("a", { nodeName: "n1" }));
  await c.create(labeled("p", { affinity: avoiding(["a", "zone"], ["b", "rack"]) }));
  await c.refused("p");
  await c.api.patch(target("a"), "merge", { metadata: { labels: { app: "b" } } });
  await c.settle();
  expect((await c.get("p")).spec.nodeName).toBe("n1");
});

test.each(["it is relabeled (kubernetes#135394)", "that pod is deleted (kubernetes#135325)"])(
  "a pod that another avoids is retried when %s",
  async (when) => {
    await using c = await start(node("n1", { labels: { zone: "x" } }));
    await c.create(labeled("a", { nodeName: "n1", affinity: avoiding(["p", "zone"]) }));
    await c.create(labeled("p"));
    await c.refused("p");
    if (when.includes("deleted")) await c.remove("a");
    else await c.api.patch(target("p"), "merge", { metadata: { labels: { app: "b" } } });
    await c.settle();
    expect((await c.get("p")).spec.nodeName).toBe("n1");
  },
);

test("a pod is retried when another's nomination moves away (kubernetes#135392)", async () => {
  await using c = await start(node("n1"));
  const spec = { priority: 1, preemptionPolicy: "Never" as const, nodeSelector: { zone: "none" } };
  await c.create({ ...pod("urgent", { requests, spec }), status: { nominatedNodeName: "n1" } });
  await c.create(pod("p", { requests }));
  await c.refused("p");
  await c.api.patch({ ...target("urgent"), subresource: "status" }, "merge", {
    status: { nominatedNodeName: "n2" },
  });
  await c.settle();
  expect((await c.get("p")).spec.nodeName).toBe("n1");
});

test("preemption honors a budget with an empty selector (kubernetes#141785)", async () => {
  await using c = await start(node("n1"), node("n2"));
  await c.api.create(
    { ...podDisruptionBudgets, namespace: "kept" },
    { metadata: { name: "all" }, spec: { selector: {} } },
  );
  await c.api.create(
    { ...pods, namespace: "kept" },
    pod("low", { requests, spec: { nodeName: "n1" } }),
  );
  await c.create(pod("higher", { requests, spec: { nodeName: "n2", priority: 1 } }));
  await c.create(pod("urgent", { requests, spec: { priority: 2 } }));
  await c.settle();
  expect((await c.get("urgent")).status?.nominatedNodeName).toBe("n2");
});

test("a resize that moves CPU between containers takes no further room (kubernetes#140047)", async () => {
  await using c = await start(node("n1"));
  const sized = (...cpus: string[]) =>
    cpus.map((cpu, i) => ({ name: `c${i}`, resources: { requests: { cpu } } }));
  await c.create(pod("resized", { spec: { nodeName: "n1", containers: sized("2", "1") } }));
  await c.api.patch({ ...target("resized"), subresource: "status" }, "merge", {
    status: { containerStatuses: sized("2", "1") },
  });
  await c.api.patch(target("resized"), "merge", { spec: { containers: sized("1", "2") } });
  await c.create(pod("p", { requests: { cpu: "1" } }));
  await c.settle();
  expect((await c.get("p")).spec.nodeName).toBe("n1");
});

test("a pod that is recreated during its binding is bound (kubernetes#144204)", async () => {
  await using c = await start(node("n1"));
  await c.create(pod("p", { requests, spec: await c.pendingVolume("data") }));
  await c.settle();
  await c.remove("p");
  await c.create(pod("p", { requests }));
  expect(await c.bound("p")).toBe("n1");
});

test("a failure names no taint (kubernetes#134740)", async () => {
  await using c = await start(node("n1", { taints: [{ key: "secret", effect: "NoSchedule" }] }));
  await c.create(pod("p"));
  expect((await c.refused("p")).message).toContain("1 node(s) had untolerated taint(s).");
});

test("a pod whose device allocation timed out gets an error, which is retried (kubernetes#137607)", async () => {
  const pluginConfig = [{ name: "DynamicResources", args: { filterTimeout: "1ns" } }];
  await using c = await clusterWith(
    { kubernetesVersion: "1.36", configuration: { profiles: [{ pluginConfig }] } },
    node("n1"),
  );
  await c.api.create(deviceClasses, { metadata: { name: "any" }, spec: {} });
  const requests = [
    { name: "r", exactly: { deviceClassName: "any", allocationMode: "ExactCount", count: 1 } },
  ];
  await c.api.create(
    { ...resourceClaims, namespace: "default" },
    { metadata: { name: "c" }, spec: { devices: { requests } } },
  );
  await c.create(pod("p", { spec: { resourceClaims: [{ name: "c", resourceClaimName: "c" }] } }));
  await eventually(async () =>
    expect(await c.refused("p")).toMatchObject({
      reason: "SchedulerError",
      message: expect.stringContaining("timed out"),
    }),
  );
});

test("the gauges forget a pod that is no longer gated or unschedulable (kubernetes#135368, #135981, #138482)", async () => {
  await using c = await start(node("n1", { cpu: "1" }));
  const gauges = async () => {
    await c.settle();
    return c.scheduler.metrics
      .text()
      .match(/(?<=^scheduler_(pending|unschedulable)_pods\{\w+=")\w+(?=.* 1$)/gm)
      ?.sort();
  };
  await c.create(pod("p", { requests, spec: { schedulingGates: [{ name: "a" }] } }));
  expect(await gauges()).toEqual(["gated"]);
  await c.api.patch(target("p"), "merge", { spec: { schedulingGates: null } });
  expect(await gauges()).toEqual(["NodeResourcesFit", "unschedulable"]);
  await c.remove("p");
  expect(await gauges()).toBeUndefined();
});
