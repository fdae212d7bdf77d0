import { afterAll, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";

let s: TestApiServer;
const SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices";
const DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

beforeAll(async () => {
  s = await startApiServer();
});
afterAll(() => s?.[Symbol.asyncDispose]());

/** Waits until a GET of the APIService returns this code. */
function untilCode(name: string, code: number) {
  return eventually(async () => {
    const answer = await s.call("GET", `${SERVICES}/${name}`);
    expect(answer.code).toBe(code);
    if (code !== 404) expect(answer.body.status?.conditions).toBeDefined();
    return answer.body;
  });
}

const available = [expect.objectContaining({ type: "Available", status: "True", reason: "Local" })];

test("built-in group versions have local APIServices", async () => {
  const { body } = await s.call("GET", `${SERVICES}/v1.apps`);
  expect(body).toMatchObject({
    metadata: { labels: { "kube-aggregator.kubernetes.io/automanaged": "onstart" } },
    spec: { group: "apps", version: "v1", groupPriorityMinimum: 17800, versionPriority: 15 },
    status: { conditions: available },
  });
  expect((await s.call("GET", `${SERVICES}/v1.`)).code).toBe(200);
});

test("a CRD's APIService is created and deleted with it, and a user's is kept", async () => {
  const group = "shop.example.com";
  const names = { plural: "orders", singular: "order", kind: "Order", listKind: "OrderList" };
  const schema = { openAPIV3Schema: { type: "object" } };
  const versions = ["v1", "v2"].map((name) => ({
    name,
    served: true,
    storage: name === "v1",
    schema,
  }));
  const own = { group, version: "v2", groupPriorityMinimum: 5, versionPriority: 5 };
  const apiService = {
    apiVersion: "apiregistration.k8s.io/v1",
    kind: "APIService",
    metadata: { name: `v2.${group}` },
    spec: own,
  };
  expect((await s.call("POST", SERVICES, apiService)).code).toBe(201);
  const definition = {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `orders.${group}` },
    spec: { group, names, scope: "Namespaced", versions },
  };
  expect((await s.call("POST", DEFINITIONS, definition)).code).toBe(201);
  expect(await untilCode(`v1.${group}`, 200)).toMatchObject({
    metadata: { labels: { "kube-aggregator.kubernetes.io/automanaged": "true" } },
    spec: { groupPriorityMinimum: 1000, versionPriority: 100 },
    status: { conditions: available },
  });
  await s.call("DELETE", `${DEFINITIONS}/orders.${group}`);
  await untilCode(`v1.${group}`, 404);
  expect((await untilCode(`v2.${group}`, 200)).spec).toEqual(own);
});

test("an invalid APIService is rejected", async () => {
  const spec = {
    group: "a.example.com",
    version: "v1",
    groupPriorityMinimum: 0,
    versionPriority: 1001,
    insecureSkipTLSVerify: true,
  };
  const { code, body } = await s.call("POST", SERVICES, {
    apiVersion: "apiregistration.k8s.io/v1",
    kind: "APIService",
    metadata: { name: "v2.a.example.com" },
    spec,
  });
  expect(code).toBe(422);
  expect(body.details.causes.map((c: { field: string }) => c.field)).toEqual([
    "metadata.name",
    "spec.groupPriorityMinimum",
    "spec.versionPriority",
    "spec.insecureSkipTLSVerify",
  ]);
});
