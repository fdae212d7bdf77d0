// How the server reads and maintains FlowSchemas.
import { expect, jest, test } from "bun:test";
import type * as flowcontrol from "../../api/gen/flowcontrol/v1.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { until } from "../../testing/until.ts";
import {
  AUTOUPDATE,
  defaultLevels,
  defaultSchemas,
  reconcileFlowControlObject,
} from "./defaults.ts";
import { type FairnessSource, FlowController } from "./fairness.ts";

const probes = defaultSchemas.find(({ metadata }) => metadata.name === "probes")!;

test("a request that matches no FlowSchema gets catch-all, although another sorts last", () => {
  const last = { metadata: { name: "z" }, spec: { ...probes.spec, matchingPrecedence: 10_000 } };
  const source = {
    levels: () => defaultLevels,
    schemas: () => [...defaultSchemas, last],
    generation: () => 0,
    setCondition() {},
  };
  const controller = new FlowController(source, { seats: 600, maxQueueWait: 1000 });
  const flow = controller.classify({ user: { name: "a", groups: [] }, verb: "get", path: "/a" });
  expect(flow.schema.metadata.name).toBe("catch-all");
});

test("a FlowSchema whose condition another writer keeps resetting is written five times a minute", () => {
  jest.useFakeTimers();
  using _ = { [Symbol.dispose]: () => void jest.useRealTimers() };
  let version = 0;
  let now = 0;
  let writes = 0;
  const source: FairnessSource = {
    levels: () => [],
    schemas: () => [
      {
        metadata: { name: "a", uid: "a", resourceVersion: `${version}` },
        spec: { priorityLevelConfiguration: { name: "none" } },
      },
    ],
    generation: () => version,
    setCondition: () => void writes++,
  };
  const controller = new FlowController(source, { seats: 600, maxQueueWait: 1000, now: () => now });
  const request = () =>
    controller.classify({ user: { name: "a", groups: [] }, verb: "get", path: "/a" });
  while (version++ < 20) request();
  request();
  expect(writes).toBe(5);
  now += 60_000;
  jest.advanceTimersByTime(60_000);
  request();
  expect(writes).toBe(6);
});

test("the Dangling condition changes without removing a FlowSchema's other conditions", async () => {
  await using s = await startApiServer();
  const schemas = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas";
  const patch = async (path: string, body: object): Promise<void> => {
    const { code } = await s.call("PATCH", schemas + path, body, "application/merge-patch+json");
    expect(code).toBe(200);
  };
  const own = { type: "Reviewed", status: "True" };
  await patch("/probes/status", { status: { conditions: [own] } });
  await patch("/probes", { spec: { priorityLevelConfiguration: { name: "none" } } });
  const conditions = await until("the condition", async () => {
    const { body } = await s.call("GET", `${schemas}/probes`);
    const all: flowcontrol.FlowSchemaCondition[] = body.status.conditions;
    return all.some(({ reason }) => reason === "NotFound") ? all : undefined;
  });
  expect(conditions).toMatchObject([own, { type: "Dangling", status: "True" }]);
});

test('a restored spec raises the generation, and autoupdate-spec may be "True"', () => {
  const metadata = { name: "probes", generation: 2, annotations: { [AUTOUPDATE]: "True" } };
  const edited = { metadata, spec: { ...probes.spec, matchingPrecedence: 7 } };
  expect(reconcileFlowControlObject(edited, probes)).toEqual({
    metadata: { ...metadata, generation: 3 },
    spec: probes.spec,
  });
});
