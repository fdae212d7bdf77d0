import { SCOPE } from "../scenario.ts";
import { MetricsAdapter } from "./metrics-adapter.ts";
import { LONG_AGO, runningPod, template } from "./objects.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const AUTOSCALER = "horizontal-pod-autoscaler-controller";
const HPA = "autoscaling/v2/HorizontalPodAutoscaler";
const DEPLOYMENT = "apps/v1/Deployment";
const CUSTOM = `custom.metrics.k8s.io/v1beta2/namespaces/${SCOPE}`;
const EXTERNAL = `external.metrics.k8s.io/v1beta1/namespaces/${SCOPE}`;

const adapter = new MetricsAdapter();

const serve = (t: Script, path: string, items: readonly object[]): void =>
  adapter.serve(path.replaceAll(SCOPE, t.scope), items);

const metricValue = (name: string, value: string): object => ({
  describedObject: { name },
  metric: { name: "m" },
  timestamp: LONG_AGO,
  value,
});

/** @param usages for each pod, the CPU of each container */
function serveUsage(t: Script, ...usages: Record<string, string>[]): void {
  const items = usages.map((usage, i) => ({
    metadata: { name: `web-${i}`, namespace: t.scope },
    timestamp: "2021-01-01T00:00:00Z",
    window: "30s",
    containers: Object.entries(usage).map(([name, cpu]) => ({
      name,
      usage: { cpu, memory: "100Mi" },
    })),
  }));
  serve(t, `metrics.k8s.io/v1beta1/namespaces/${SCOPE}/pods?labelSelector=app=web`, items);
}

async function addDeployment(t: Script): Promise<void> {
  const selector = { matchLabels: { app: "web" } };
  await t.create(DEPLOYMENT, "web", { spec: { replicas: 3, selector, template: template() } });
  await t.setStatus(DEPLOYMENT, "web", { replicas: 3 });
}

/** A Deployment with three ready pods, and its autoscaler. */
async function autoscale(t: Script, metrics: readonly object[], spec: object = {}): Promise<void> {
  const containers = [{ name: "c", image: "app", resources: { requests: { cpu: "1" } } }];
  await addDeployment(t);
  for (const name of ["web-0", "web-1", "web-2"]) {
    await t.create("v1/Pod", name, template({ containers }));
    await t.setStatus("v1/Pod", name, runningPod);
  }
  await addAutoscaler(t, "web", { metrics, ...spec });
}

const addAutoscaler = (t: Script, name: string, spec: object): Promise<void> =>
  t.create(HPA, name, {
    spec: {
      scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "web" },
      maxReplicas: 10,
      ...spec,
    },
  });

const reports = (reason: string) => (view: View) =>
  view.all(HPA).every(({ status }) => status?.conditions?.some((each) => each.reason === reason));
const scaledTo = (replicas: number) => (view: View) =>
  view.get(HPA, "web")?.status?.currentReplicas === replicas;

const utilization = { type: "Utilization", averageUtilization: 50 };
const cpu = { type: "Resource", resource: { name: "cpu", target: utilization } };
const total = { type: "Value", value: "30" };
const average = { type: "AverageValue", averageValue: "10" };

const ofObject = (describedObject: object, target: object, name = "requests"): object => ({
  type: "Object",
  object: { describedObject, metric: { name }, target },
});
const external = (metric: object, target: object): object => ({
  type: "External",
  external: { metric, target },
});
const front = { apiVersion: "v1", kind: "Service", name: "front" };

/** Each has the same Deployment, and fails for want of a metric. */
const unserved: Readonly<Record<string, object>> = {
  "the resource metrics are missing": cpu,
  "an Object metric is missing": ofObject(front, total),
  "an Object metric per pod is missing": ofObject(front, average),
  "an External metric is missing": external({ name: "queue" }, total),
  "an External metric per pod is missing": external({ name: "queue" }, average),
  "a Pods metric is missing": { type: "Pods", pods: { metric: { name: "m" }, target: average } },
};

export const autoscaler: Suite = {
  name: "the autoscaler",
  controllers: [AUTOSCALER],
  kinds: [HPA, DEPLOYMENT],
  flags: ["--horizontal-pod-autoscaler-sync-period=1s"],
  prepare: (side, resources) => adapter.register(side.api, resources),
  scripts: {
    async "CPU scales up while writes fail"(t) {
      serveUsage(t, { c: "800m" }, { c: "900m" }, { c: "700m" });
      const scaling = t.fail(AUTOSCALER, { resources: ["deployments/scale"] });
      await autoscale(t, [cpu]);
      await t.compare("the scale fails", reports("FailedUpdateScale"));
      const status = t.fail(AUTOSCALER, { resources: ["horizontalpodautoscalers/status"] });
      await scaling.end();
      await status.end();
      await t.compare("it has scaled", scaledTo(5));
    },
    async "a pod reports no containers"(t) {
      serveUsage(t, { c: "500m" }, { c: "500m" }, {});
      await autoscale(t, [cpu]);
      await t.compare("it counts as missing", reports("ValidMetricFound"));
    },
    async "a container lacks metrics in one pod"(t) {
      serveUsage(t, { c: "1" }, { c: "1" }, { other: "1" });
      const containerResource = { name: "cpu", container: "c", target: utilization };
      await autoscale(t, [{ type: "ContainerResource", containerResource }], { maxReplicas: 4 });
      await t.compare("the others count", scaledTo(4));
    },
    async "memory is requested by no container"(t) {
      serveUsage(t, { c: "1" }, { c: "1" }, { c: "1" });
      await autoscale(t, [
        { type: "Resource", resource: { name: "memory", target: utilization } },
        {
          type: "Resource",
          resource: { name: "memory", target: { ...average, averageValue: "100Mi" } },
        },
      ]);
      await t.compare("the other metric counts", reports("ValidMetricFound"));
    },
    async "an Object metric names another namespace"(t) {
      serve(t, `${CUSTOM}/metrics/requests`, [metricValue(t.scope, "30")]);
      serve(t, "custom.metrics.k8s.io/v1beta2/namespaces/other/metrics/requests", [
        metricValue("other", "60"),
      ]);
      await autoscale(t, [ofObject({ apiVersion: "v1", kind: "Namespace", name: "other" }, total)]);
      await t.compare("its own namespace counts", reports("ValidMetricFound"));
    },
    async "an Object metric names a node"(t) {
      serve(t, "custom.metrics.k8s.io/v1beta2/nodes/n/requests", [metricValue("n", "60")]);
      serve(t, `${CUSTOM}/nodes/n/requests`, [metricValue("n", "30")]);
      await autoscale(t, [ofObject({ apiVersion: "v1", kind: "Node", name: "n" }, total)]);
      await t.compare("the request stays in the namespace", reports("ValidMetricFound"));
    },
    async "an Object metric has both values, and a question mark"(t) {
      serve(t, `${CUSTOM}/services/front/up?`, [metricValue("front", "30")]);
      await autoscale(t, [ofObject(front, { ...total, averageValue: "1" }, "up?")]);
      await t.compare("its type decides", reports("ValidMetricFound"));
    },
    async "an Object metric per pod scales up"(t) {
      serve(t, `${CUSTOM}/services/front/requests`, [metricValue("front", "50")]);
      await autoscale(t, [ofObject(front, average)]);
      await t.compare("it has scaled", scaledTo(5));
    },
    async "an External metric has capital letters"(t) {
      serve(t, `${EXTERNAL}/queuelength?labelSelector=q=a`, [{ value: "30" }, { value: "20" }]);
      const metric = { name: "queueLength", selector: { matchLabels: { q: "a" } } };
      await autoscale(t, [external(metric, average)]);
      await t.compare("it has scaled", scaledTo(5));
    },
    async "a policy limits a scale-down"(t) {
      serve(t, `${EXTERNAL}/queue`, [{ value: "1" }]);
      const policies = [{ type: "Pods", value: 1, periodSeconds: 1800 }];
      const behavior = { scaleDown: { stabilizationWindowSeconds: 0, policies } };
      await autoscale(t, [external({ name: "queue" }, average)], { behavior });
      await t.compare("one pod is gone", scaledTo(2));
    },
    async "a Pods metric is missing for a pod"(t) {
      const values = [metricValue("web-0", "20"), metricValue("web-1", "20")];
      serve(t, `${CUSTOM}/pods/*/requests?labelSelector=app=web`, values);
      await autoscale(t, [
        { type: "Pods", pods: { metric: { name: "requests" }, target: average } },
      ]);
      await t.compare("it counts as idle", scaledTo(4));
    },
    async "the target is outside the bounds, zero or missing"(t) {
      await autoscale(t, [cpu], { minReplicas: 5 });
      await t.compare("it has the minimum", scaledTo(5));
      await t.patch(DEPLOYMENT, "web", { spec: { replicas: 0 } });
      await t.compare("it is disabled", reports("ScalingDisabled"));
      await t.delete(DEPLOYMENT, "web");
      await t.compare("it is missing", reports("FailedGetScale"));
    },
    async "a target has no pods"(t) {
      serve(t, `${EXTERNAL}/queue`, [{ metricName: "queue", timestamp: LONG_AGO, value: "90" }]);
      await addDeployment(t);
      const behavior = { scaleDown: { stabilizationWindowSeconds: 0 } };
      await addAutoscaler(t, "web", { metrics: [external({ name: "queue" }, total)], behavior });
      await t.compare("it is not scaled", reports("FailedGetExternalMetric"));
    },
    async "the target's kind is unknown"(t) {
      await addAutoscaler(t, "web", {
        scaleTargetRef: { apiVersion: "example.com/v1", kind: "Widget", name: "web" },
      });
      await t.compare("it is reported", reports("FailedGetScale"));
    },
    ...Object.fromEntries(
      Object.entries(unserved).map(([name, metric]) => [
        name,
        async (t: Script): Promise<void> => {
          await autoscale(t, [metric]);
          await t.compare("it is reported", (view) =>
            view.hasEvent("FailedComputeMetricsReplicas"),
          );
        },
      ]),
    ),
  },
};
