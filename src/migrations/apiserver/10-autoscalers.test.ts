import { expect, test } from "bun:test";
import type { HorizontalPodAutoscaler } from "../../api/gen/autoscaling/v2.ts";
import { migrated } from "./testing.ts";

const KEY = "horizontalpodautoscalers/default/a";
const target = (averageUtilization: unknown) => ({ type: "Utilization", averageUtilization });
const cpu = { type: "Resource", resource: { name: "cpu", target: target(50) } };
const policies = [{ type: "Pods", value: 1, periodSeconds: 15 }];

const autoscaler = (spec: object, status: object = {}) => ({
  apiVersion: "autoscaling/v2",
  kind: "HorizontalPodAutoscaler",
  metadata: { name: "a", namespace: "default" },
  spec: {
    scaleTargetRef: { kind: "Deployment", name: "d" },
    minReplicas: 1,
    maxReplicas: 4,
    metrics: [cpu],
    ...spec,
  },
  status: { desiredReplicas: 0, currentMetrics: null, ...status },
});

const after = async (before: object): Promise<HorizontalPodAutoscaler> =>
  (await migrated<HorizontalPodAutoscaler>({ [KEY]: before }))[KEY]!;

test("a behavior with only scaleDown gets the default scaleUp, once", async () => {
  const repaired = await after(autoscaler({ behavior: { scaleDown: { policies } } }));
  expect(repaired.spec.behavior).toMatchObject({
    scaleUp: { selectPolicy: "Max", policies: [{ value: 4 }, { value: 100 }] },
    scaleDown: { selectPolicy: "Max", policies },
  });
  expect(await after(repaired)).toEqual(repaired);
});

test.each([
  [{ behavior: "x" }, {}],
  [{ behavior: { scaleUp: { stabilizationWindowSeconds: "30s", policies } } }, {}],
  [{ metrics: [{ type: "Resource", resource: { name: "memory", target: target("5") } }, cpu] }, {}],
  [{}, { conditions: ["x", null] }],
])("a value of the wrong type in %j or %j is dropped, and the rest stays", async (spec, status) => {
  const repaired = await after(autoscaler(spec, status));
  expect<unknown>(repaired.spec).toEqual(autoscaler({}).spec);
  expect(repaired.status?.conditions ?? []).toEqual([]);
});

test("valid metrics and conditions of the status stay beside a damaged one", async () => {
  const metric = { type: "Resource", resource: { name: "cpu", current: {} } };
  const condition = { type: "AbleToScale", status: "True" };
  const repaired = await after(
    autoscaler({}, { currentMetrics: ["x", metric], conditions: [condition] }),
  );
  expect(repaired.status).toMatchObject({ currentMetrics: [metric], conditions: [condition] });
});

test("an autoscaler that is stored as autoscaling/v1 stays", async () => {
  const stored = { ...autoscaler({ metrics: undefined }), apiVersion: "autoscaling/v1" };
  expect<unknown>(await after(stored)).toEqual(stored);
});

test("a behavior loses the fields that its message lacks", async () => {
  const repaired = await after(autoscaler({ behavior: { unknown: 1 } }));
  expect(repaired.spec.behavior).not.toHaveProperty("unknown");
});
