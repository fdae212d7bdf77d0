// No workload can take the thread. These tests count pods, writes and turns of the event loop.
//
// @integration
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { setLogWriter } from "../platform/log.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { eventually } from "../testing/until.ts";
import { takeWakeLoops } from "../testing/wake-loops.ts";
import { builtin, Cluster, InformerFactory, type KubeObject, operate, type Stage } from "./mod.ts";

let cluster: Cluster;
let informers: InformerFactory;
let log: string;
let restoreLog: () => void;
let createdPods: number;

beforeEach(async () => {
  cluster = await Cluster.start({ nodes: 1, simulated: true, strict: true });
  log = "";
  restoreLog = setLogWriter((line) => (log += line));
  createdPods = 0;
  informers = new InformerFactory(cluster.client.transport);
  informers.for(builtin("v1/Pod")).on({ add: () => createdPods++ });
  informers.start();
  await informers.synced();
});
afterEach(async () => {
  await informers.stop();
  await cluster.stop();
  restoreLog();
});

const labels = { app: "a" };
const containers = [{ name: "main", image: "app:1" }];
const podsNow = () => informers.for(builtin("v1/Pod")).lister.list();
const runningPods = (): number =>
  podsNow().filter(({ status }) => status?.phase === "Running").length;

interface Trouble {
  annotations?: object;
  spec?: object;
  isEvicted?: boolean;
}

const troubles: Record<string, Trouble> = {
  "is rejected": {
    spec: { securityContext: { sysctls: [{ name: "net.core.somaxconn", value: "1024" }] } },
  },
  "is evicted": {
    isEvicted: true,
    spec: { tolerations: [{ key: "broken", effect: "NoExecute", tolerationSeconds: 0 }] },
  },
  fails: { annotations: { "kubun.dev/simulate": "fail" } },
};

function apply(kind: string, { annotations, spec }: Trouble, more: object = {}): Promise<unknown> {
  const template = { metadata: { labels, annotations }, spec: { containers, ...spec } };
  const job = {
    backoffLimit: 1000,
    podFailurePolicy: {
      rules: [
        { action: "Ignore", onPodConditions: [{ type: "DisruptionTarget", status: "True" }] },
      ],
    },
    template: { ...template, spec: { ...template.spec, restartPolicy: "Never" } },
  };
  const special: Record<string, object> = {
    ReplicationController: { apiVersion: "v1", spec: { selector: labels, template } },
    Job: { apiVersion: "batch/v1", spec: job },
    CronJob: {
      apiVersion: "batch/v1",
      spec: { schedule: "* * * * *", concurrencyPolicy: "Forbid", jobTemplate: { spec: job } },
    },
  };
  const usual = {
    apiVersion: "apps/v1",
    spec: { selector: { matchLabels: labels }, template, ...more },
  };
  return cluster.apply({ kind, metadata: { name: "a" }, ...(special[kind] ?? usual) });
}

const setTaint = (isSet: boolean): Promise<unknown> =>
  cluster.in("v1/Node").patch("simulated-0", {
    spec: { taints: isSet ? [{ key: "broken", effect: "NoExecute" }] : [] },
  });

describe.each(Object.entries(troubles))("a pod that %s", (_, trouble) => {
  beforeEach(() => setTaint(trouble.isEvicted === true));

  // A DaemonSet has a backoff for failed pods, but not for evicted ones.
  const daemonSet = {
    limited: trouble.isEvicted ? ["DaemonSet"] : [],
    backedOff: trouble.isEvicted ? [] : ["DaemonSet"],
  };

  test.each([
    "Deployment",
    "ReplicaSet",
    "ReplicationController",
    "StatefulSet",
    ...daemonSet.limited,
  ])("is replaced at upstream's rate by a %s, until it is corrected", async (kind) => {
    const startedAt = cluster.clock.elapsed();
    await apply(kind, trouble);
    await eventually(async () => {
      await cluster.clock.advance(trouble.annotations ? 10_000 : 0);
      expect(log).toContain("Pods keep ending");
    });
    const seconds = (cluster.clock.elapsed() - startedAt) / 1000;
    expect(createdPods).toBeLessThan(36 + 20 * seconds);
    expect(log.match(/Pods keep ending/g)).toHaveLength(1);
    await (trouble.isEvicted ? setTaint(false) : apply(kind, {}));
    await eventually(() => expect(runningPods()).toBe(1));
  });

  test.each(["Job", "CronJob", ...daemonSet.backedOff])(
    "is replaced with a backoff by a %s",
    async (kind) => {
      await apply(kind, { annotations: { "kubun.dev/simulate": "run-for=1h" }, ...trouble });
      await cluster.clock.advance(80_000);
      expect(createdPods).toBeWithin(2, kind === "DaemonSet" ? 10 : 6);
    },
  );
});

test("a long rollout returns to the event loop, and is not taken for a loop", async () => {
  await apply("StatefulSet", {}, { replicas: 60 });
  for (let seen = 0; seen < 60; await nextTurn()) {
    expect(createdPods - seen).toBeLessThan(30);
    seen = createdPods;
  }
  expect(log).not.toMatch(/waking itself|keep ending/);
});

test("advancing the clock waits for work that takes many turns", async () => {
  await apply("StatefulSet", {}, { replicas: 40 });
  await cluster.clock.advance(0);
  expect(runningPods()).toBe(40);
});

test("looping workloads and operators stop no timer, request or other workload", async () => {
  let reconciles = 0;
  await cluster.in("v1/Secret").create({ metadata: { name: "a" } });
  void operate(cluster.client, {
    of: builtin("v1/Secret"),
    namespace: "default",
    async reconcile() {
      await cluster.in("v1/Secret").patch("a", { stringData: { count: String(++reconciles) } });
    },
  });
  await apply("Deployment", troubles["is rejected"]!, { replicas: 5 });
  // Each poll needs a timer.
  await eventually(() => expect(log).toMatch(/may be waking itself/));
  await eventually(() => expect(log).toMatch(/Pods keep ending/));
  const before = { reconciles, createdPods };
  const matchLabels = { app: "other" };
  const template = { metadata: { labels: matchLabels }, spec: { containers } };
  await cluster.in("apps/v1/StatefulSet").create({
    metadata: { name: "other" },
    spec: { replicas: 10, selector: { matchLabels }, template },
  });
  await eventually(() => expect(runningPods()).toBe(10));
  expect(reconciles).toBeGreaterThan(before.reconciles);
  await eventually(() => expect(createdPods).toBeGreaterThan(before.createdPods + 10));
});

test("a Pending pod is tried again only when a deletion ends its shortage", async () => {
  const create = async (name: string, cpu: string): Promise<void> => {
    const spec = { containers: [{ ...containers[0], resources: { requests: { cpu } } }] };
    await cluster.apply({ apiVersion: "v1", kind: "Pod", metadata: { name }, spec } as KubeObject);
    await cluster.clock.advance(0);
  };
  const failures = async () =>
    (await cluster.in("v1/Event").list({ fieldSelector: "reason=FailedScheduling" })).items;
  await create("large", "20");
  await create("small", "1");
  await create("waiting", "20");
  await create("next", "20");
  const before = await failures();
  await cluster.in("v1/Pod").delete("small");
  await cluster.clock.advance(10_000);
  expect(await failures()).toEqual(before);
  await cluster.in("v1/Pod").delete("large");
  await cluster.waitFor("v1/Pod", "waiting", "Ready");
  expect(await failures()).toEqual(before);
  await cluster.in("v1/Pod").delete("waiting");
  await cluster.waitFor("v1/Pod", "next", "Ready");
});

test("Stages that undo each other are slowed down, and logged once", async () => {
  const stage = (from: string, to: string): Stage => ({
    apiVersion: "kwok.x-k8s.io/v1alpha1",
    kind: "Stage",
    metadata: { name: from.toLowerCase() },
    spec: {
      resourceRef: { apiGroup: "v1", kind: "Pod" },
      selector: { matchExpressions: [{ key: ".status.phase", operator: "In", values: [from] }] },
      next: { statusTemplate: `phase: ${to}` },
    },
  });
  const stages = [stage("Pending", "Running"), stage("Running", "Pending")];
  await using looping = await Cluster.start({ nodes: 1, simulated: true, stages });
  await looping.in("v1/Pod").create({ metadata: { name: "a" }, spec: { containers } });
  await eventually(() => expect(log).toMatch(/keeps waking itself/));
  const revision = async (): Promise<number> =>
    Number((await looping.in("v1/Pod").get("a")).metadata.resourceVersion);
  const startedAt = looping.clock.elapsed();
  const before = await revision();
  await looping.clock.advance(1000);
  expect((await revision()) - before).toBeWithin(10, (looping.clock.elapsed() - startedAt) / 10);
  expect(takeWakeLoops()).toHaveLength(1);
});

test.each(["is rejected", "fails"])(
  "the clock advances past a Deployment whose pod %s, and names it",
  async (trouble) => {
    await apply("Deployment", troubles[trouble]!);
    await cluster.clock.advance(600_000);
    // At upstream's rate there would be 12,000, or 600 that each last a second.
    expect(createdPods).toBeWithin(34, 200);
    expect(log).toMatch(/never settles.*replicaset default\/\S+ keeps replacing its pods/);
  },
);
