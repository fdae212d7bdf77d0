// Controllers act when the object that blocked another one is corrected.
import { describe, expect, test } from "bun:test";
import { eventually } from "../testing/until.ts";
import { Cluster } from "./mod.ts";

const labels = { app: "web" };
const workload = (kind: string, spec: object = {}) => ({
  apiVersion: "apps/v1",
  kind,
  metadata: { name: "web" },
  spec: {
    selector: { matchLabels: labels },
    template: { metadata: { labels }, spec: { containers: [{ name: "c", image: "i" }], ...spec } },
  },
});

test("an autoscaler that gets a missing target no longer blocks the one of its old target", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  const autoscale = (name: string, target: string) =>
    cluster.apply({
      apiVersion: "autoscaling/v2",
      kind: "HorizontalPodAutoscaler",
      metadata: { name },
      spec: {
        scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: target },
        maxReplicas: 3,
      },
    });
  const nextReasons = async () => {
    await cluster.clock.advance(31_000);
    const { status } = await cluster.in("autoscaling/v2/HorizontalPodAutoscaler").get("first");
    return status?.conditions?.map(({ reason }) => reason);
  };
  await cluster.apply(workload("Deployment"));
  await autoscale("first", "web");
  await autoscale("second", "web");
  expect(await nextReasons()).toContain("AmbiguousSelector");
  await autoscale("second", "missing");
  await eventually(async () => expect(await nextReasons()).not.toContain("AmbiguousSelector"));
});

test("refused workloads are retried soon after each cause is corrected", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  const setQuota = (pods: string) =>
    cluster.apply({
      apiVersion: "v1",
      kind: "ResourceQuota",
      metadata: { name: "q" },
      spec: { hard: { pods } },
    });
  const enforce = (level: string) =>
    cluster
      .in("v1/Namespace")
      .patch("default", { metadata: { labels: { "pod-security.kubernetes.io/enforce": level } } });
  const pods = cluster.in("v1/Pod", "default");
  async function expectRetryAfter(correct: () => Promise<unknown>): Promise<void> {
    await cluster.clock.advance(1000);
    await pods.deleteCollection();
    await cluster.clock.advance(50_000);
    expect((await pods.list()).items.length).toBe(0);
    await correct();
    await cluster.clock.advance(3000);
    expect((await pods.list()).items.length).toBe(3);
  }
  for (const kind of ["Deployment", "StatefulSet", "DaemonSet"])
    await cluster.apply(workload(kind, { serviceAccountName: "app" }));
  await expectRetryAfter(() =>
    cluster.in("v1/ServiceAccount").create({ metadata: { name: "app" } }),
  );
  const limits = [{ type: "Container", default: { "example.com/gpu": "0.5" } }];
  await cluster.in("v1/LimitRange").create({ metadata: { name: "l" }, spec: { limits } });
  await expectRetryAfter(() => cluster.in("v1/LimitRange").delete("l"));
  await setQuota("0");
  await expectRetryAfter(() => setQuota("10"));
  await enforce("restricted");
  await expectRetryAfter(() => enforce("baseline"));
});

describe("a change of several steps is complete before controllers act on it", () => {
  const refuse = async (cluster: Cluster, spec: object): Promise<void> => {
    await cluster.apply(workload("Deployment", spec));
    // The next retry by the backoff is then over a minute away.
    await cluster.clock.advance(90_000);
  };
  const podsSoon = async (cluster: Cluster) => {
    await cluster.clock.advance(3000);
    return (await cluster.in("v1/Pod", "default").list()).items;
  };

  test("pods get the imagePullSecrets that follow their ServiceAccount", async () => {
    await using cluster = await Cluster.start();
    await refuse(cluster, { serviceAccountName: "app" });
    const imagePullSecrets = [{ name: "registry" }];
    await cluster.in("v1/ServiceAccount").create({ metadata: { name: "app" } });
    await cluster.clock.advance(200);
    await cluster.in("v1/ServiceAccount").patch("app", { imagePullSecrets });
    expect(await podsSoon(cluster)).toMatchObject([{ spec: { imagePullSecrets } }]);
  });

  test.each(["Deployment", "StatefulSet"])(
    "a %s's own retry does not fall between two steps",
    async (kind) => {
      await using cluster = await Cluster.start();
      await cluster.apply(workload(kind, { serviceAccountName: "app" }));
      const imagePullSecrets = [{ name: "registry" }];
      await cluster.clock.advance(4500);
      const accounts = cluster.in("v1/ServiceAccount");
      await accounts.create({ metadata: { name: "app" } });
      // The backoff doubles, so it ends at least once in these steps.
      for (let step = 0; step < 14; step++) {
        await cluster.clock.advance(400);
        await accounts.patch("app", { metadata: { labels: { step: String(step) } } });
      }
      await accounts.patch("app", { imagePullSecrets });
      expect(await podsSoon(cluster)).toMatchObject([{ spec: { imagePullSecrets } }]);
    },
  );

  test("a ResourceQuota that is replaced admits no pod in between", async () => {
    await using cluster = await Cluster.start();
    const quotas = cluster.in("v1/ResourceQuota");
    const quota = { metadata: { name: "q" }, spec: { hard: { pods: "0" } } };
    await quotas.create(quota);
    await cluster.clock.advance(0);
    await refuse(cluster, {});
    await quotas.delete("q");
    await cluster.clock.advance(200);
    await quotas.create(quota);
    expect(await podsSoon(cluster)).toEqual([]);
  });

  test("waiting PVCs choose among all new PVs, but a named PV is bound at once", async () => {
    await using cluster = await Cluster.start();
    const claims = cluster.in("v1/PersistentVolumeClaim");
    const common = { storageClassName: "manual", accessModes: ["ReadWriteOnce" as const] };
    for (const [name, storage, volumeName] of [
      ["cache", "1Gi"],
      ["db", "100Gi"],
      ["named", "1Gi", "own"],
    ])
      await claims.create({
        metadata: { name },
        spec: { ...common, volumeName, resources: { requests: { storage: storage! } } },
      });
    const bindings = async () =>
      (await claims.list()).items.map(({ spec, status }) => `${status?.phase} ${spec.volumeName}`);
    await cluster.clock.advance(0);
    for (const [name, storage] of Object.entries({ own: "1Gi", large: "100Gi", small: "1Gi" })) {
      await cluster.in("v1/PersistentVolume").create({
        metadata: { name },
        spec: { ...common, capacity: { storage }, hostPath: { path: `/${name}` } },
      });
      await cluster.clock.advance(100);
      expect(await bindings()).toContain("Bound own");
    }
    await cluster.clock.advance(3000);
    expect(await bindings()).toEqual(["Bound small", "Bound large", "Bound own"]);
  });
});
