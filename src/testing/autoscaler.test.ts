// HorizontalPodAutoscalers with custom and external metrics. The adapter is an aggregated API
// server, which the controller queries as its own service account.
import { afterAll, beforeAll, expect, test } from "bun:test";
import type * as autoscaling from "../api/gen/autoscaling/v2.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import type { Incoming } from "../apiserver/http/incoming.ts";
import { Listener } from "../apiserver/http/listener.ts";
import { jsonReply } from "../apiserver/http/reply.ts";
import { deployments, horizontalPodAutoscalers, pods, resource } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { ControllerManager } from "../controllers/mod.ts";
import { issueCertificate, type KeyPair } from "../platform/crypto/certificate.ts";
import { startApiServer, type TestApiServer } from "./api-server.ts";
import { until } from "./until.ts";

let server: TestApiServer;
let adapter: Listener;
let admin: ApiTransport;
let manager: ControllerManager;
const requests: string[] = [];

const LONG_AGO = "2026-01-01T00:00:00Z";
const value = (name: string, amount: string) => ({
  describedObject: { name },
  metricName: "m",
  timestamp: LONG_AGO,
  window: 60,
  value: amount,
});
const CUSTOM = "/apis/custom.metrics.k8s.io/v1beta1/namespaces/default";
const EXTERNAL = "/apis/external.metrics.k8s.io/v1beta1/namespaces/default";

/** By path, without the query. */
const responses: Record<string, unknown[]> = {
  [`${CUSTOM}/pods/*/requests`]: [value("web-0", "15"), value("web-1", "25")],
  [`${CUSTOM}/services/front/requests`]: [value("front", "60")],
  [`${EXTERNAL}/queue`]: [{ value: "7" }, { value: "2" }],
};

const handle = async ({ target }: Incoming): Promise<Response> => {
  const [path = ""] = decodeURIComponent(target).split("?");
  const items = responses[path];
  if (items) requests.push(decodeURIComponent(target));
  return items
    ? jsonReply(200, { kind: "MetricValueList", metadata: {}, items })
    : jsonReply(200, { kind: "APIResourceList", resources: [] });
};

async function register(group: string, port: number, ca: KeyPair): Promise<void> {
  const name = `v1beta1.${group}`;
  const service = { namespace: "default", name: "adapter", port };
  const spec = {
    group,
    version: "v1beta1",
    groupPriorityMinimum: 100,
    versionPriority: 100,
    service,
    caBundle: btoa(ca.cert),
  };
  const path = "/apis/apiregistration.k8s.io/v1/apiservices";
  await server.call("POST", path, {
    apiVersion: "apiregistration.k8s.io/v1",
    kind: "APIService",
    metadata: { name },
    spec,
  });
  await until(`${group} is served`, async () => {
    const { body } = await server.call("GET", `${path}/${name}`);
    return body.status?.conditions?.some(
      (c: { type: string; status: string }) => c.type === "Available" && c.status === "True",
    );
  });
}

beforeAll(async () => {
  const times = {
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  const ca = await issueCertificate({ commonName: "ca", isCa: true, ...times });
  const serving = await issueCertificate(
    { commonName: "adapter", hosts: ["adapter.default.svc"], usages: ["serverAuth"], ...times },
    ca,
  );
  server = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
  const tls = { ...serving, clientCa: ca.cert };
  adapter = new Listener({
    host: "127.0.0.1",
    port: 0,
    tls,
    handler: handle,
    upgrade: (_, socket) => void socket.end(),
    requestTimeout: 10_000,
    maxStreams: 0,
  });
  const port = await adapter.listen();
  const spec = { type: "ExternalName", externalName: "localhost" };
  await server.call("POST", "/api/v1/namespaces/default/services", {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "adapter" },
    spec,
  });
  await register("custom.metrics.k8s.io", port, ca);
  await register("external.metrics.k8s.io", port, ca);
  admin = server.api.transport({ name: "admin", groups: ["system:masters"] });
  const as = (name: string) => server.api.transport({ name, groups: ["system:authenticated"] });
  manager = new ControllerManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: as("system:kube-controller-manager"),
    transportAs: (account) => as(`system:serviceaccount:kube-system:${account}`),
    controllers: ["horizontalpodautoscaling"],
    horizontalPodAutoscalerSyncPeriod: 100,
  });
  await manager.start();
});
afterAll(async () => {
  await manager?.stop();
  await server?.[Symbol.asyncDispose]();
  await adapter?.close();
});

/** Returns the autoscaler's status for one metric of a Deployment with two pods. */
async function scaled(
  name: string,
  metric: autoscaling.MetricSpec,
): Promise<autoscaling.HorizontalPodAutoscalerStatus> {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name: "c", image: "i" }] } };
  const deploymentClient = resource(admin, deployments, "default");
  const created = await deploymentClient.create({
    metadata: { name },
    spec: { replicas: 2, selector: { matchLabels: labels }, template },
  });
  await deploymentClient.updateStatus({ ...created, status: { replicas: 2 } });
  for (const pod of [`${name}-0`, `${name}-1`]) {
    const created = await resource(admin, pods, "default").create({
      metadata: { name: pod, labels },
      spec: template.spec,
    });
    const conditions = [
      { type: "Ready" as const, status: "True" as const, lastTransitionTime: LONG_AGO },
    ];
    await resource(admin, pods, "default").updateStatus({
      ...created,
      status: { phase: "Running", startTime: LONG_AGO, conditions },
    });
  }
  const all = resource(admin, horizontalPodAutoscalers, "default");
  const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name };
  await all.create({
    metadata: { name },
    spec: { scaleTargetRef, maxReplicas: 10, metrics: [metric] },
  });
  return until(`a verdict on ${name}`, async () => {
    const { status } = await all.get(name);
    return status?.currentMetrics?.length ? status : undefined;
  });
}

test("scales on a Pods metric, from an adapter that serves only v1beta1", async () => {
  const target = { type: "AverageValue" as const, averageValue: "10" };
  const metric = { name: "requests", selector: { matchLabels: { path: "x" } } };
  const status = await scaled("web", { type: "Pods", pods: { metric, target } });
  expect([status.desiredReplicas, status.currentMetrics?.[0]?.pods?.current.averageValue]).toEqual([
    4,
    "20",
  ]);
  expect(requests).toContain(
    `${CUSTOM}/pods/*/requests?labelSelector=app=web&metricLabelSelector=path=x`,
  );
});

test("scales on an Object metric", async () => {
  const describedObject = { apiVersion: "v1", kind: "Service", name: "front" };
  const target = { type: "Value" as const, value: "30" };
  const status = await scaled("api", {
    type: "Object",
    object: { describedObject, metric: { name: "requests" }, target },
  });
  expect([status.desiredReplicas, status.currentMetrics?.[0]?.object?.current.value]).toEqual([
    4,
    "60",
  ]);
});

test("scales on an External metric", async () => {
  const target = { type: "AverageValue" as const, averageValue: "3" };
  const status = await scaled("work", {
    type: "External",
    external: { metric: { name: "queue" }, target },
  });
  expect([
    status.desiredReplicas,
    status.currentMetrics?.[0]?.external?.current.averageValue,
  ]).toEqual([3, "4500m"]);
});
