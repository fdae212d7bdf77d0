// A status must be accurate at every revision. This changes workloads at random, records every
// version of them and their pods, and compares each status with the pods at its revision.
//
// @integration
import { expect, test } from "bun:test";
import type * as apps from "../api/gen/apps/v1.ts";
import type * as batch from "../api/gen/batch/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import type * as policy from "../api/gen/policy/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { isReady } from "../api/rules/conditions.ts";
import { rounds, seeded } from "../testing/seed.ts";
import { until } from "../testing/until.ts";
import { Cluster } from "./mod.ts";

const NODES = 3;
const JOB_PODS = 6;
const workloadKinds = ["Deployment", "StatefulSet", "DaemonSet"] as const;
type Workload = apps.Deployment | apps.StatefulSet | apps.DaemonSet;
const otherKinds = [
  "v1/Pod",
  "apps/v1/ReplicaSet",
  "batch/v1/Job",
  "policy/v1/PodDisruptionBudget",
] as const;

const template = (app: string, image: string, more = {}): object => ({
  metadata: { labels: { app } },
  spec: { containers: [{ name: "c", image }], ...more },
});

function workload(kind: (typeof workloadKinds)[number], replicas: number, image: string): object {
  const name = kind.toLowerCase();
  const spec = {
    selector: { matchLabels: { app: name } },
    template: template(name, image),
    ...(kind === "DaemonSet" ? {} : { replicas }),
  };
  return { apiVersion: "apps/v1", kind, metadata: { name }, spec };
}

const budget = (minAvailable: number): object => ({
  apiVersion: "policy/v1",
  kind: "PodDisruptionBudget",
  metadata: { name: "deployment" },
  spec: { minAvailable, selector: { matchLabels: { app: "deployment" } } },
});

const job = (name: string): object => ({
  apiVersion: "batch/v1",
  kind: "Job",
  metadata: { name },
  spec: {
    completions: JOB_PODS,
    parallelism: 3,
    template: template(name, "work", { restartPolicy: "Never" }),
  },
});

const isObserved = (o: {
  metadata: KubeObject["metadata"];
  status?: { observedGeneration?: number };
}): boolean => o.status?.observedGeneration === o.metadata.generation;

const wanted = (w: Workload): number => ("replicas" in w.spec ? w.spec.replicas! : NODES);

/** When `kubectl rollout status` returns. */
function isRolledOut(w: Workload): boolean {
  if (!isObserved(w)) return false;
  if (w.kind === "DaemonSet") {
    const {
      desiredNumberScheduled,
      updatedNumberScheduled = 0,
      numberAvailable = 0,
    } = (w as apps.DaemonSet).status!;
    return (
      updatedNumberScheduled >= desiredNumberScheduled && numberAvailable >= desiredNumberScheduled
    );
  }
  const {
    replicas = 0,
    updatedReplicas = 0,
    availableReplicas = 0,
  } = (w as apps.Deployment).status!;
  return (
    updatedReplicas >= wanted(w) &&
    replicas <= updatedReplicas &&
    availableReplicas >= updatedReplicas
  );
}

/** What is wrong with an object's status, given its pods at that revision. */
function problemOf(object: KubeObject, pods: readonly core.Pod[]): string | undefined {
  const live = pods.filter((pod) => !pod.metadata.deletionTimestamp);
  if (object.kind === "Job") {
    const {
      conditions,
      succeeded,
      active = 0,
      completionTime,
    } = (object as batch.Job).status ?? {};
    if (!conditions?.some((c) => c.type === "Complete" && c.status === "True"))
      return completionTime && "has a completion time too early";
    const done = pods.filter((pod) => pod.status?.phase === "Succeeded").length;
    return succeeded === JOB_PODS && done === JOB_PODS && active === 0
      ? undefined
      : `is complete with ${done} pods`;
  }
  if (object.kind === "PodDisruptionBudget") {
    const { spec, status } = object as policy.PodDisruptionBudget;
    if (!isObserved(object)) return undefined;
    const condition = status!.conditions!.find((c) => c.type === "DisruptionAllowed")!;
    const allowed = Math.max(0, status!.currentHealthy - status!.desiredHealthy);
    const fits =
      status!.desiredHealthy === spec!.minAvailable && status!.disruptionsAllowed <= allowed;
    return fits && (condition.status === "True") === status!.disruptionsAllowed > 0
      ? undefined
      : "contradicts its spec or its condition";
  }
  if (!workloadKinds.some((kind) => kind === object.kind) || !isRolledOut(object as Workload))
    return undefined;
  const w = object as Workload;
  const current = live.filter(
    (pod) =>
      isReady(pod) && pod.spec.containers[0]!.image === w.spec.template.spec!.containers[0]!.image,
  );
  return current.length >= wanted(w)
    ? undefined
    : `is rolled out with ${current.length} of ${wanted(w)} pods`;
}

test("no controller reports more than is true at that revision", async () => {
  await using cluster = await Cluster.start({ nodes: NODES, simulated: true });
  const history: { object: KubeObject; isDeleted: boolean }[] = [];
  const end = new AbortController();
  const watches = [...otherKinds, ...workloadKinds.map((kind) => `apps/v1/${kind}` as const)].map(
    async (kind) => {
      const { metadata } = await cluster.in(kind, "default").list();
      for await (const event of cluster
        .in(kind, "default")
        .watch({ resourceVersion: metadata.resourceVersion }, end.signal))
        history.push({
          object: { ...event.object, kind: kind.split("/").at(-1) } as KubeObject,
          isDeleted: event.type === "DELETED",
        });
    },
  );

  const random = seeded();
  const below = (n: number): number => Math.floor(random() * n);
  for (let i = 0; i < rounds(6); i++) {
    // Half of the changes come while the last one is still being rolled out.
    const [replicas, image] = [1 + below(6), `web:${below(3)}`];
    await Promise.all(
      [
        ...workloadKinds.map((kind) => workload(kind, replicas, image)),
        budget(below(5)),
        job(`job-${i}`),
      ].map((o) => cluster.apply(o)),
    );
    await cluster.waitFor("batch/v1/Job", `job-${i}`, "Complete");
    if (random() < 0.5) continue;
    for (const kind of workloadKinds)
      await cluster.waitFor(`apps/v1/${kind}`, kind.toLowerCase(), isRolledOut);
  }
  await cluster.apply({
    apiVersion: "v1",
    kind: "Pod",
    ...template("last", "last"),
    metadata: { name: "last" },
  });
  await until("the last pod's event", () =>
    history.some(({ object }) => object.metadata.name === "last"),
  );
  end.abort();
  await Promise.allSettled(watches);

  history.sort(
    (a, b) => Number(a.object.metadata.resourceVersion) - Number(b.object.metadata.resourceVersion),
  );
  const pods = new Map<string, core.Pod>();
  const observed = new Map<string, number>();
  const problems: string[] = [];
  for (const { object, isDeleted } of history) {
    const { uid = "", name, generation = 0, resourceVersion } = object.metadata;
    if (object.kind === "Pod") isDeleted ? pods.delete(uid) : pods.set(uid, object as core.Pod);
    const seen = (object as apps.Deployment).status?.observedGeneration ?? 0;
    const own = [...pods.values()].filter((pod) => pod.metadata.labels?.app === name);
    const problem =
      seen > generation || seen < (observed.get(uid) ?? 0)
        ? `observed generation ${seen}`
        : problemOf(object, own);
    observed.set(uid, seen);
    if (problem)
      problems.push(
        `${object.kind} ${name} at ${resourceVersion} ${problem}: ${JSON.stringify((object as Workload).status)}`,
      );
  }
  expect(problems).toEqual([]);
  const rolledOut = history.filter(
    ({ object }) =>
      workloadKinds.some((kind) => kind === object.kind) && isRolledOut(object as Workload),
  );
  expect(new Set(rolledOut.map(({ object }) => object.kind))).toEqual(new Set(workloadKinds));
});
