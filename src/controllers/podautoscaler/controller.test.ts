import { afterEach, expect, test } from "bun:test";
import type * as apps from "../../api/gen/apps/v1.ts";
import type * as autoscaling from "../../api/gen/autoscaling/v2.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeList } from "../../api/object.ts";
import { conflict } from "../../api/status.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { deployments, horizontalPodAutoscalers, pods, resource } from "../../client/resources.ts";
import type { Target } from "../../client/transport.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";

/** The in-memory API, plus the scale subresource of Deployments and pod metrics. */
class ScalingApi extends MemoryApi {
  /** Resource usage by pod name. */
  readonly usage = new Map<string, Record<string, string>>();
  /** Custom metrics responses by path. */
  readonly custom = new Map<string, unknown>();
  scaledTo: number[] = [];
  /** The number of scale updates that will fail with a conflict. */
  conflicts = 0;

  override async get<T>(target: Target & { name: string }): Promise<T> {
    const { subresource, ...of } = target;
    if (subresource !== "scale") return super.get<T>(target);
    const { metadata, spec } = await super.get<apps.Deployment>(of);
    return {
      metadata,
      spec: { replicas: spec.replicas },
      status: { replicas: spec.replicas, selector: "app=web" },
    } as T;
  }

  override async update<T>(target: Target & { name: string }, object: object): Promise<T> {
    const { subresource, ...of } = target;
    if (subresource !== "scale") return super.update<T>(target, object);
    const { replicas } = (object as { spec: { replicas: number } }).spec;
    if (this.conflicts-- > 0) throw conflict(of, of.name, "the object has been modified");
    this.scaledTo.push(replicas);
    return super.patch<T>(of, "merge", { spec: { replicas } });
  }

  override async list<T>(target: Target): Promise<KubeList<T>> {
    if (target.group !== "metrics.k8s.io") return super.list<T>(target);
    const timestamp = new Date().toISOString();
    const items = [...this.usage].map(([name, usage]) => ({
      metadata: { name },
      timestamp,
      window: "15s",
      containers: [{ name: "c", usage }],
    }));
    return { metadata: {}, items: items as T[] };
  }

  override async raw(path: string): Promise<unknown> {
    return this.custom.get(decodeURIComponent(path)) ?? super.raw(path);
  }
}

const running: CheckedManager[] = [];
afterEach(async () => {
  for (const m of running.splice(0)) await m.stop();
});

async function cluster(
  replicas: number,
  usage: string[],
  spec: Partial<autoscaling.HorizontalPodAutoscalerSpec>,
  conflicts = 0,
) {
  const api = new ScalingApi();
  api.conflicts = conflicts;
  api.resources.push({
    group: "apps",
    version: "v1",
    resource: "deployments",
    kind: "Deployment",
    namespaced: true,
  });
  const template = { spec: { containers: [] } };
  await resource(api, deployments, "default").create({
    metadata: { name: "web", namespace: "default" },
    spec: { replicas, selector: {}, template },
  });
  const long = "2020-01-01T00:00:00Z";
  for (const [i, cpu] of usage.entries()) {
    const name = `web-${i}`;
    await resource(api, pods, "default").create({
      metadata: { name, namespace: "default", labels: { app: "web" } },
      spec: { containers: [{ name: "c", image: "i", resources: { requests: { cpu: "100m" } } }] },
      status: {
        phase: "Running",
        startTime: long,
        conditions: [{ type: "Ready", status: "True", lastTransitionTime: long }],
      },
    } as core.Pod);
    if (cpu) api.usage.set(name, { cpu, memory: "100Mi" });
  }
  const all = resource(api, horizontalPodAutoscalers, "default");
  await all.create({
    metadata: { name: "web", namespace: "default" },
    spec: {
      scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "web" },
      minReplicas: 1,
      maxReplicas: 10,
      metrics: [
        {
          type: "Resource",
          resource: { name: "cpu", target: { type: "Utilization", averageUtilization: 50 } },
        },
      ],
      ...spec,
    },
  });
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["horizontal-pod-autoscaler-controller"],
  });
  running.push(manager);
  await manager.start();
  return until("a verdict", async () => {
    const { status } = await all.get("web");
    if (status?.conditions?.some((c) => c.type === "ScalingActive") || status?.lastScaleTime)
      return { api, status };
    return undefined;
  });
}

const conditions = (status: autoscaling.HorizontalPodAutoscalerStatus) =>
  Object.fromEntries((status.conditions ?? []).map((c) => [c.type, `${c.status} ${c.reason}`]));

test("a busy Deployment gets the pods that bring it to its target", async () => {
  const { api, status } = await cluster(2, ["90m", "110m"], {});
  expect(api.scaledTo).toEqual([4]);
  expect(status).toMatchObject({ currentReplicas: 2, desiredReplicas: 4 });
  expect(status.currentMetrics).toEqual([
    {
      type: "Resource",
      resource: { name: "cpu", current: { averageUtilization: 100, averageValue: "100m" } },
    },
  ]);
  expect(conditions(status)).toEqual({
    AbleToScale: "True SucceededRescale",
    ScaledToZero: "False NotScaledToZero",
    ScalingActive: "True ValidMetricFound",
    ScalingLimited: "False DesiredWithinRange",
  });
});

test("one step at most doubles the current replicas, however many the metrics ask for", async () => {
  const { api, status } = await cluster(3, ["150m", "150m", "150m"], {});
  expect([api.scaledTo, conditions(status).ScalingLimited]).toEqual([[6], "True ScaleUpLimit"]);
});

test("an HPA does not scale within the tolerance, and a pod without metrics dampens scaling", async () => {
  expect((await cluster(2, ["53m", "53m"], {})).api.scaledTo).toEqual([]);
  // The two idle pods alone would scale to one, but the third is assumed to use its whole request.
  expect((await cluster(3, ["10m", "10m", ""], {})).status.desiredReplicas).toBe(3);
});

test("an HPA enforces minReplicas and maxReplicas before it reads metrics", async () => {
  expect((await cluster(12, [], {})).api.scaledTo).toEqual([10]);
  expect((await cluster(1, [], { minReplicas: 3 })).api.scaledTo).toEqual([3]);
  const off = await cluster(0, [], {});
  expect([off.api.scaledTo, conditions(off.status).ScalingActive]).toEqual([
    [],
    "False ScalingDisabled",
  ]);
});

test("an HPA without metrics reports the reason, and does not scale", async () => {
  const { api, status } = await cluster(2, ["", ""], {});
  expect(api.scaledTo).toEqual([]);
  expect(conditions(status).ScalingActive).toBe("False FailedGetResourceMetric");
  expect(status.conditions?.find((c) => c.type === "ScalingActive")?.message).toBe(
    "the HPA was unable to compute the replica count: failed to get cpu utilization: unable to get metrics for resource cpu: no metrics returned from resource metrics API",
  );
  expect(status.currentMetrics).toEqual([{ type: "" }]);
});

test("the error for an Object metric names the object (kubernetes#139029)", async () => {
  const object = {
    describedObject: { apiVersion: "v1", kind: "Service", name: "web" },
    metric: { name: "rps" },
    target: { type: "Value" as const, value: "1" },
  };
  const { status } = await cluster(2, ["", ""], { metrics: [{ type: "Object", object }] });
  expect(status.conditions?.find((c) => c.type === "ScalingActive")?.message).toContain(
    "unable to get metric rps on Service default/web: ",
  );
});

test("the metric that proposes the most replicas wins", async () => {
  const metrics: autoscaling.MetricSpec[] = [
    {
      type: "Resource",
      resource: { name: "cpu", target: { type: "Utilization", averageUtilization: 50 } },
    },
    {
      type: "Resource",
      resource: { name: "memory", target: { type: "AverageValue", averageValue: "50Mi" } },
    },
  ];
  const { api, status } = await cluster(2, ["10m", "10m"], { metrics });
  expect(api.scaledTo).toEqual([4]);
  expect(status.currentMetrics?.[1]).toEqual({
    type: "Resource",
    resource: { name: "memory", current: { averageValue: "100Mi" } },
  });
});

test("a conflict on the scale is retried within the same sync", async () => {
  const { status } = await cluster(2, ["90m", "110m"], {}, 2);
  expect(conditions(status).AbleToScale).toBe("True SucceededRescale");
});

test("since 1.37 an HPA scales to zero and back, but ignores a target that a user scaled to zero", async () => {
  const [api, clock] = [new ScalingApi(), new SimulatedClock()];
  api.resources.push({
    group: "apps",
    version: "v1",
    resource: "deployments",
    kind: "Deployment",
    namespaced: true,
  });
  const queued = (value: string) =>
    api.custom.set("/apis/external.metrics.k8s.io/v1beta1/namespaces/default/queue", {
      items: [{ value }],
    });
  const [web, all] = [
    resource(api, deployments, "default"),
    resource(api, horizontalPodAutoscalers, "default"),
  ];
  await web.create({
    metadata: { name: "web", namespace: "default" },
    spec: { replicas: 1, selector: {}, template: {} },
  });
  await all.create({
    metadata: { name: "web", namespace: "default" },
    spec: {
      scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "web" },
      minReplicas: 0,
      maxReplicas: 10,
      metrics: [
        {
          type: "External",
          external: {
            metric: { name: "queue" },
            target: { type: "AverageValue", averageValue: "10" },
          },
        },
      ],
    },
  });
  queued("0");
  const settings = {
    kubernetesVersion: "1.37",
    horizontalPodAutoscalerDownscaleStabilization: 0,
  } as const;
  const manager = new CheckedManager({
    transport: api,
    clock,
    controllers: ["horizontal-pod-autoscaler-controller"],
    ...settings,
  });
  running.push(manager);
  await manager.start();
  const reaches = (type: string, wanted: string) =>
    until(`${type} is ${wanted}`, async () => {
      clock.advance(15_000);
      // In real time, the cache has the last status long before the next sync.
      await api.idle();
      const { status } = await all.get("web");
      return status && conditions(status)[type] === wanted && status;
    });

  expect((await reaches("ScaledToZero", "True ScaledToZero")).observedGeneration).toBe(
    (await all.get("web")).metadata.generation ?? 0,
  );
  queued("20");
  await reaches("ScaledToZero", "False NotScaledToZero");
  await web.patch("web", "merge", { spec: { replicas: 0 } });
  await reaches("ScalingActive", "False ScalingDisabled");
  expect(api.scaledTo).toEqual([0, 2]);
});
