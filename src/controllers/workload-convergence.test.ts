// Each workload controller converges despite faults, and never exceeds its allowed number of pods.
// To test another controller, add a row to `scenarios`.
import { expect, test } from "bun:test";
import type * as apps from "../api/gen/apps/v1.ts";
import type * as batch from "../api/gen/batch/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { isActive } from "../api/rules/pods.ts";
import {
  type Collection,
  cronJobs,
  daemonSets,
  deployments,
  jobs,
  nodes,
  pods,
  replicaSets,
  replicationControllers,
  resource,
  statefulSets,
} from "../client/resources.ts";
import { seed, seeded } from "../testing/seed.ts";
import { Cluster, fakeKubelet } from "./testing.ts";

interface Scenario<T extends KubeObject = KubeObject> {
  controllers: string[];
  of: Collection<T>;
  /** The owner's initial, intermediate and final specs. */
  specs: object[];
  /** The maximum number of active pods for this spec. */
  maxPods(owner: T): number;
  others?: (cluster: Cluster) => Promise<void>;
  /** Other objects that exist from the start. */
  world?: [Collection, KubeObject][];
}

const NAMESPACE = "default";
/** The number of random histories per controller. */
const HISTORIES = 10;
const CRASH_POINTS = 16;
const labels = { app: "web" };
const template = (image: string, spec: object = {}): core.PodTemplateSpec => ({
  metadata: { labels },
  spec: { containers: [{ name: "c", image }], ...spec },
});
const selector = { matchLabels: labels };
const sizes = (image: string, replicas: number, overrides: object = {}) => ({
  selector,
  template: template(image),
  replicas,
  ...overrides,
});
const rolling = {
  strategy: { type: "RollingUpdate", rollingUpdate: { maxSurge: 1, maxUnavailable: 1 } },
  revisionHistoryLimit: 10,
};
const ends = fakeKubelet((pod) => (pod.metadata.deletionTimestamp ? undefined : "Succeeded"));
const job = (parallelism: number, overrides: object = {}) => ({
  selector,
  template: template("v1"),
  parallelism,
  completions: 5,
  backoffLimit: 100,
  ...overrides,
});
const noRestart = { restartPolicy: "Never" };

const replicas = (o: { spec?: { replicas?: number } }) => o.spec?.replicas ?? 1;

// biome-ignore lint/suspicious/noExplicitAny: each scenario has its own kind.
const scenarios: Record<string, Scenario<any>> = {
  "a ReplicaSet": {
    controllers: ["replicaset"],
    of: replicaSets,
    specs: [sizes("v1", 3), sizes("v1", 1), sizes("v1", 5)],
    maxPods: replicas,
  },
  "a ReplicationController": {
    controllers: ["replicationcontroller"],
    of: replicationControllers,
    specs: [3, 0, 4].map((n) => ({ selector: labels, template: template("v1"), replicas: n })),
    maxPods: replicas,
  },
  "a Deployment": {
    controllers: ["deployment", "replicaset"],
    of: deployments,
    specs: [sizes("v1", 3, rolling), sizes("v2", 2, rolling), sizes("v3", 4, rolling)],
    maxPods: (d: apps.Deployment) => replicas(d) + 1,
  },
  "a Deployment that recreates": {
    controllers: ["deployment", "replicaset"],
    of: deployments,
    specs: ["v1", "v2", "v3"].map((image) =>
      sizes(image, 3, { strategy: { type: "Recreate" }, revisionHistoryLimit: 10 }),
    ),
    maxPods: replicas,
  },
  "a StatefulSet": {
    controllers: ["statefulset"],
    of: statefulSets,
    specs: [sizes("v1", 3), sizes("v2", 1), sizes("v3", 4)].map((s) => ({
      ...s,
      updateStrategy: { type: "RollingUpdate" },
      serviceName: "web",
    })),
    maxPods: replicas,
  },
  "a DaemonSet": {
    controllers: ["daemonset"],
    of: daemonSets,
    specs: ["v1", "v2", "v3"].map((image) => ({
      selector,
      template: template(image),
      updateStrategy: { type: "RollingUpdate" },
    })),
    maxPods: () => 3,
    world: ["a", "b", "c"].map((name) => [
      nodes as Collection,
      { metadata: { name }, spec: {} } as core.Node,
    ]),
  },
  "a Job": {
    controllers: ["job"],
    of: jobs,
    specs: [job(2), job(1), job(3)],
    maxPods: (j: batch.Job) => j.spec.parallelism ?? 1,
    others: ends,
  },
  "an Indexed Job": {
    controllers: ["job"],
    of: jobs,
    specs: [2, 1, 3].map((n) =>
      job(n, { completionMode: "Indexed", template: template("v1", noRestart) }),
    ),
    maxPods: (j: batch.Job) => j.spec.parallelism ?? 1,
    others: ends,
  },
};

/** The final state, without names and times. */
function finalState(cluster: Cluster, { of }: Scenario): unknown {
  const status =
    (cluster.list(of)[0] as { status?: Record<string, unknown> } | undefined)?.status ?? {};
  const counts = Object.fromEntries(
    Object.entries(status).filter(
      ([key, value]) => typeof value === "number" && !/Generation|collision|failed/.test(key),
    ),
  );
  const running = cluster
    .list(pods)
    .filter(isActive)
    .map((pod) => pod.spec.containers[0]!.image);
  return { counts, running: running.sort() };
}

async function begin(scenario: Scenario, spec: object, lifetime?: number): Promise<Cluster> {
  let peak = 0;
  const cluster: Cluster = new Cluster(scenario.controllers, {}, ({ list: _, ...c }) => {
    const [owner] = cluster.list(scenario.of);
    if (owner) peak = Math.max(scenario.maxPods(owner), recentMaxPods(cluster, scenario));
    const running = cluster.list(pods).filter(isActive).length;
    return running > peak
      ? `${running} pods, and ${peak} are allowed (${c.writes} writes)`
      : undefined;
  });
  for (const [of, object] of scenario.world ?? [])
    await resource(cluster.api, of, object.metadata.namespace).create(object);
  await cluster.start(lifetime);
  await resource(cluster.api, scenario.of, NAMESPACE).create({
    metadata: { name: "web" },
    spec,
  } as never);
  return cluster;
}

/** Recent specs count too, because the controller may not have seen the latest one. */
const recentMaxPods = (cluster: Cluster, scenario: Scenario): number =>
  Math.max(
    ...cluster.api.writes
      .filter((w) => w.target.resource === scenario.of.resource)
      .map((w) => scenario.maxPods(w.object)),
    0,
  );

const created = ({ api }: Cluster) =>
  api.writes.filter((w) => w.verb === "create" && w.target.resource === "pods").length;

for (const [name, scenario] of Object.entries(scenarios)) {
  const others = scenario.others ?? fakeKubelet();
  const [first, last] = [scenario.specs[0]!, scenario.specs.at(-1)!];

  test(`${name} creates every object exactly once if its controller crashes between any two writes`, async () => {
    const whole = async (lifetime?: number) => {
      const cluster = await begin(scenario, first, lifetime);
      const live = async () => {
        await cluster.settle(others);
        if (!cluster.hasCrashed) return;
        await cluster.restart();
        await cluster.settle(others);
      };
      try {
        await live();
        await cluster.edit(scenario.of, "web", (o) => ({ ...o, spec: last }) as never);
        await live();
        expect([lifetime, cluster.violations]).toEqual([lifetime, []]);
        return {
          end: finalState(cluster, scenario),
          created: created(cluster),
          writes: cluster.writes,
        };
      } finally {
        await cluster.stop();
      }
    };
    const { writes, ...expected } = await whole();
    expect(expected.created).toBeGreaterThan(0);
    // A short run crashes after every write. In a long run, the seed selects the crash points.
    const stride = Math.ceil(writes / CRASH_POINTS);
    for (let lifetime = 1 + (seed % stride); lifetime < writes; lifetime += stride) {
      const { end, created: creations } = await whole(lifetime);
      expect({ lifetime, end, created: creations }).toEqual({ lifetime, ...expected });
    }
  });

  test(`${name} converges to the same state despite faults`, async () => {
    const clean = await begin(scenario, last);
    await clean.settle(others);
    const expected = finalState(clean, scenario);
    await clean.stop();
    expect(created(clean)).toBeGreaterThan(0);
    for (let history = 0; history < HISTORIES; history++) {
      const random = seeded(seed * 1000 + history);
      const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
      const cluster = await begin(scenario, first);
      const steps: (() => unknown)[] = [
        () => cluster.runMacrotasks(Math.floor(random() * 20)),
        () => cluster.runMacrotasks(Math.floor(random() * 20)),
        () => others(cluster),
        () => others(cluster),
        () =>
          cluster.pauseWatch(
            pick(["pods", scenario.of.resource, "replicasets", "controllerrevisions"]),
          ),
        () => cluster.resumeWatches(),
        () => cluster.failNextWrite({ when: pick(["before", "after"]) }),
        () =>
          cluster.edit(scenario.of, "web", (o) => ({ ...o, spec: pick(scenario.specs) }) as never),
        // A concurrent write makes the controllers' caches stale.
        () => cluster.edit(scenario.of, "web", (o) => touched(o, random())),
        async () => {
          const pod = pick(cluster.list(pods));
          if (pod) await cluster.edit(pods, pod.metadata.name!, (o) => touched(o, random()));
        },
        async () => {
          const pod = pick(cluster.list(pods).filter(isActive));
          if (pod && !scenario.others)
            await resource(cluster.api, pods, NAMESPACE).delete(pod.metadata.name!);
        },
        () => (random() < 0.3 ? cluster.restart() : undefined),
      ];
      try {
        for (let step = 0; step < 40; step++) await pick(steps)();
        await cluster.edit(scenario.of, "web", (o) => ({ ...o, spec: last }) as never);
        await cluster.settle(others);
        expect({
          history,
          violations: cluster.violations,
          end: finalState(cluster, scenario),
        }).toEqual({
          history,
          violations: [],
          end: expected,
        });
      } finally {
        await cluster.stop();
      }
    }
  });
}

const touched = <T extends KubeObject>(object: T, by: number): T => ({
  ...object,
  metadata: {
    ...object.metadata,
    annotations: { ...object.metadata.annotations, touched: String(by) },
  },
});

test("a CronJob whose controller dies between any two writes has one Job for each minute", async () => {
  const container = { containers: [{ name: "c" }], restartPolicy: "Never" as const };
  const spec: batch.CronJobSpec = {
    schedule: "* * * * *",
    concurrencyPolicy: "Allow",
    successfulJobsHistoryLimit: 10,
    jobTemplate: {
      spec: {
        selector,
        parallelism: 1,
        completions: 1,
        backoffLimit: 6,
        template: { metadata: { labels }, spec: container },
      },
    },
  };
  const runs = async (lifetime?: number) => {
    const cluster = new Cluster(["cronjob", "job"]);
    await cluster.start(lifetime);
    await resource(cluster.api, cronJobs, NAMESPACE).create({ metadata: { name: "tick" }, spec });
    try {
      for (let second = 0; second < 230; second += 5) {
        for (let i = 0; i < 4; i++) {
          await ends(cluster);
          await cluster.runMacrotasks(4);
        }
        if (cluster.hasCrashed) await cluster.restart();
        cluster.clock.advance(5000);
      }
      const creations = cluster.api.writes
        .filter((w) => w.verb === "create" && w.target.resource === "jobs")
        .map((w) => w.object.metadata.name);
      return { creations, pods: created(cluster), writes: cluster.writes };
    } finally {
      await cluster.stop();
    }
  };
  const { writes, ...expected } = await runs();
  expect([expected.creations.length, expected.pods]).toEqual([3, 3]);
  for (let lifetime = 1; lifetime < writes; lifetime += 2) {
    const { writes: _, ...found } = await runs(lifetime);
    expect({ lifetime, ...found }).toEqual({ lifetime, ...expected });
  }
});

test("a deleted Deployment leaves no dependents, whenever the controllers crash", async () => {
  const scenario = scenarios["a Deployment"]!;
  for (let history = 0; history < HISTORIES; history++) {
    const random = seeded(seed * 1000 + history);
    const cluster = new Cluster([...scenario.controllers, "garbagecollector"]);
    for (const of of [deployments, replicaSets, pods] as Collection[])
      cluster.api.resources.push(of);
    await cluster.start();
    try {
      const deploymentClient = resource(cluster.api, deployments, NAMESPACE);
      await deploymentClient.create({
        metadata: { name: "web" },
        spec: scenario.specs[0] as apps.DeploymentSpec,
      });
      for (let step = Math.floor(random() * 12); step > 0; step--) {
        await cluster.runMacrotasks(Math.floor(random() * 10));
        await fakeKubelet()(cluster);
      }
      await deploymentClient.delete("web", {
        propagationPolicy: random() < 0.5 ? "Foreground" : "Background",
      });
      for (let incarnation = 1; incarnation <= 3; incarnation++) {
        await cluster.restart(1 + Math.floor(random() * 4));
        await cluster.settle(fakeKubelet());
      }
      await cluster.restart();
      await cluster.settle(fakeKubelet());
      const left = ([deployments, replicaSets, pods] as Collection[]).flatMap((of) =>
        cluster.list(of).map((o) => o.metadata.name),
      );
      expect({ history, left }).toEqual({ history, left: [] });
    } finally {
      await cluster.stop();
    }
  }
});
