// Two versions of a kind are two views of one object.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer();
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

/** The cells of a collection's only object, by column. */
async function cells(path: string): Promise<Record<string, unknown>> {
  const response = await fetch(s.server + path, {
    headers: { accept: "application/json;as=Table;g=meta.k8s.io;v=v1" },
    tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
  });
  const table = (await response.json()) as {
    columnDefinitions: { name: string }[];
    rows: { cells: unknown[] }[];
  };
  expect(table.rows).toHaveLength(1);
  const row = table.columnDefinitions.map((c, i) => [c.name, table.rows[0]!.cells[i]]);
  // The age may change between two requests.
  return Object.fromEntries(row.filter(([name]) => name !== "Age"));
}

test("an autoscaler shows the same targets in both versions", async () => {
  const spec = {
    scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "web" },
    maxReplicas: 3,
    targetCPUUtilizationPercentage: 50,
  };
  const at = (version: string) =>
    `/apis/autoscaling/${version}/namespaces/default/horizontalpodautoscalers`;
  expect((await s.call("POST", at("v1"), { metadata: { name: "web" }, spec })).code).toBe(201);
  const old = await cells(at("v1"));
  expect(old.Targets).toBe("cpu: <unknown>/50%");
  expect(old).toEqual(await cells(at("v2")));
});

test("an autoscaler's v2 fields survive an update through v1", async () => {
  const at = (version: string) =>
    `/apis/autoscaling/${version}/namespaces/default/horizontalpodautoscalers`;
  const target = { type: "Utilization", averageUtilization: 70 };
  const spec = {
    scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "web" },
    minReplicas: 1,
    maxReplicas: 3,
    metrics: [
      { type: "Resource", resource: { name: "memory", target } },
      { type: "ContainerResource", containerResource: { name: "cpu", container: "web", target } },
      {
        type: "Pods",
        pods: { metric: { name: "rate" }, target: { type: "AverageValue", averageValue: "10" } },
      },
      {
        type: "Object",
        object: {
          describedObject: { kind: "Service", name: "web" },
          metric: { name: "rate", selector: { matchLabels: { Tier: "web" } } },
          target: { type: "Value", value: "10" },
        },
      },
      {
        type: "External",
        external: { metric: { name: "queue" }, target: { type: "Value", value: "10" } },
      },
    ],
    behavior: {
      scaleUp: {
        stabilizationWindowSeconds: 0,
        selectPolicy: "Max",
        policies: [{ type: "Pods", value: 1, periodSeconds: 60 }],
      },
      scaleDown: {
        stabilizationWindowSeconds: 10,
        selectPolicy: "Min",
        policies: [{ type: "Percent", value: 5, periodSeconds: 60 }],
      },
    },
  };
  expect(
    (
      await s.call("POST", at("v2"), {
        metadata: { name: "many", annotations: { note: "mine" } },
        spec,
      })
    ).code,
  ).toBe(201);
  const old = (await s.call("GET", `${at("v1")}/many`)).body as {
    metadata: { annotations: Record<string, string> };
    spec: object;
  };
  expect(old.spec).toEqual({ scaleTargetRef: spec.scaleTargetRef, minReplicas: 1, maxReplicas: 3 });
  expect(
    JSON.parse(old.metadata.annotations["autoscaling.alpha.kubernetes.io/metrics"]!)[0],
  ).toEqual({
    type: "Resource",
    resource: { name: "memory", targetAverageUtilization: 70 },
  });
  const changed = {
    ...old,
    spec: { ...old.spec, maxReplicas: 5, targetCPUUtilizationPercentage: 20 },
  };
  expect((await s.call("PUT", `${at("v1")}/many`, changed)).code).toBe(200);
  const now = (await s.call("GET", `${at("v2")}/many`)).body as {
    metadata: { annotations: object };
    spec: object;
  };
  const cpu = {
    type: "Resource",
    resource: { name: "cpu", target: { type: "Utilization", averageUtilization: 20 } },
  };
  expect(now.spec).toEqual({ ...spec, maxReplicas: 5, metrics: [...spec.metrics, cpu] });
  expect(now.metadata.annotations).toEqual({ note: "mine" });
});

test("an event shows the same in both groups", async () => {
  const event = {
    metadata: { name: "e" },
    regarding: { kind: "Pod", name: "web-0", namespace: "default" },
    eventTime: "2026-01-01T00:00:00.000000Z",
    reportingController: "example.com/me",
    reportingInstance: "me-0",
    action: "Look",
    reason: "Seen",
    type: "Normal",
    note: "Here",
  };
  expect(
    (await s.call("POST", "/apis/events.k8s.io/v1/namespaces/default/events", event)).code,
  ).toBe(201);
  const seen = await cells("/apis/events.k8s.io/v1/namespaces/default/events");
  expect(seen).toMatchObject({
    Object: "pod/web-0",
    Reason: "Seen",
    Message: "Here",
    Source: "example.com/me, me-0",
  });
  expect(await cells("/api/v1/namespaces/default/events")).toEqual(seen);
});

test("a PVC's dataSource and dataSourceRef are kept equal", async () => {
  const make = async (name: string, source: object) => {
    const spec = {
      accessModes: ["ReadWriteOnce"],
      resources: { requests: { storage: "1Gi" } },
      ...source,
    };
    const { body } = await s.call("POST", "/api/v1/namespaces/default/persistentvolumeclaims", {
      metadata: { name },
      spec,
    });
    const { dataSource, dataSourceRef } = (body as { spec: Record<string, unknown> }).spec;
    return [dataSource, dataSourceRef];
  };
  const claim = { apiGroup: null, kind: "PersistentVolumeClaim", name: "a" };
  const other = { apiGroup: "example.com", kind: "Dump", name: "a" };
  expect(await make("older", { dataSource: claim })).toEqual([claim, claim]);
  expect(await make("newer", { dataSourceRef: other })).toEqual([other, other]);
  expect(
    await make("dropped", { dataSource: claim, dataSourceRef: { ...other, namespace: "b" } }),
  ).toEqual([claim, claim]);
  expect(await make("own", { dataSourceRef: { ...claim, namespace: "" } })).toEqual([
    claim,
    { ...claim, namespace: "" },
  ]);
  expect(await make("unknown", { dataSource: other })).toEqual([undefined, undefined]);
});
