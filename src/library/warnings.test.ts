// Calls that succeed, though probably not as their author meant.
//
// @integration
import { afterAll, afterEach, beforeAll, beforeEach, expect, spyOn, test } from "bun:test";
import { z } from "zod";
import { configMaps } from "../client/resources.ts";
import { connectServices } from "../client/services.ts";
import { untilTrue } from "../testing/until.ts";
import { startBackend } from "./child-backend.ts";
import { Cluster, customResource, operate, waitForDeletion } from "./mod.ts";

let cluster: Cluster;
let warnings: string[];
let restore: () => void;

beforeAll(async () => {
  cluster = await Cluster.start();
  await cluster.in("v1/Namespace").create({ metadata: { name: "shop" } });
  for (const [namespace, name] of [
    ["default", "settings"],
    ["default", "web-1"],
    ["shop", "prices"],
  ])
    await cluster.in("v1/ConfigMap", namespace).create({ metadata: { name } });
});
afterAll(() => cluster?.stop());

beforeEach(() => {
  warnings = [];
  const spy = spyOn(console, "warn").mockImplementation((text) => void warnings.push(text));
  restore = () => spy.mockRestore();
});
afterEach(async () => {
  restore();
  await cluster.faults.clear();
});

test.each([
  ["setings", undefined, "did you mean default/settings?"],
  ["Settings", undefined, "did you mean default/settings?"],
  ["wbe-1", undefined, "did you mean default/web-1?"],
  ["web", undefined, "did you mean default/web-1?"],
  ["app=web", undefined, "not a selector"],
  ["prices", undefined, "did you mean the namespace shop?"],
  ["prices", "store", "did you mean the namespace shop?"],
])("waitForDeletion warns about the name %s in the namespace %p", async (name, namespace, text) => {
  await cluster.waitForDeletion("v1/ConfigMap", name, { namespace });
  expect(warnings).toEqual([expect.stringContaining(text)]);
});

test("waitForDeletion warns with any client", async () => {
  await waitForDeletion(cluster.client, "v1/ConfigMap", "prizes", { namespace: "shop" });
  expect(warnings).toEqual([expect.stringContaining("did you mean shop/prices?")]);
});

test("waitForDeletion is silent about an object that is gone, and uses up no fault", async () => {
  await cluster.faults.add({ type: "error", verbs: ["list"], nth: 3 });
  await cluster.waitForDeletion("v1/ConfigMap", "web-0");
  await cluster.waitForDeletion("v1/ConfigMap", "prices", { namespace: "kube-public" });
  expect(warnings).toEqual([]);
  expect(await cluster.faults.list()).toMatchObject([{ hits: 0 }]);
});

test.each([
  ["configmpas", 'resource "configmpas"; did you mean "configmaps"?'],
  ["deployments.app", 'did you mean "deployments.apps"?'],
  ["pods/staus", 'no subresource "staus"'],
])("a fault for the resource %s is added with a warning", async (resource, text) => {
  await cluster.faults.add({ type: "error", resources: [resource] });
  expect(warnings).toEqual([expect.stringContaining(text)]);
  using services = await connectServices({ kubeconfig: await cluster.kubeconfig() });
  const fault = await services.faults.add({ type: "error", resources: [resource] });
  expect(fault.warnings?.messages).toEqual([expect.stringContaining(text)]);
});

test("a fault for a resource that is served gets no warning", async () => {
  const resources = "po deploy.apps/scale pods/* pods/log pods/eviction tokenreviews".split(" ");
  await cluster.faults.add({ type: "error", resources });
  expect(warnings).toEqual([]);
});

test("the in-process client prints the server's warnings", async () => {
  await cluster.in(configMaps, "default").create({ metadata: { name: "a" }, dtaa: {} } as never);
  const ignored = { metadata: { name: "b" }, other: {} } as never;
  await cluster.in(configMaps, "default").create(ignored, { fieldValidation: "Ignore" });
  const containers = [{ name: "c", image: "c", env: [{ name: "TWICE" }, { name: "TWICE" }] }];
  await cluster.in("v1/Pod", "default").create({ metadata: { name: "a" }, spec: { containers } });
  expect(warnings).toEqual([
    'kubun: Warning: unknown field "dtaa"',
    expect.stringContaining('hides previous definition of "TWICE"'),
  ]);
});

test("the warnings of a cluster in a child process are printed by the program", async () => {
  const backend = await startBackend({});
  await using _ = { [Symbol.asyncDispose]: () => backend.stop() };
  const object = { metadata: { name: "a" }, inChild: {} };
  const api = backend.transport("admin", "system:masters");
  await api.create({ ...configMaps, namespace: "default" }, object);
  expect(warnings).toEqual(['kubun: Warning: unknown field "inChild"']);
});

test("an operator warns about a spec that only the derived CRD accepts", async () => {
  const names = { group: "example.com", version: "v1", kind: "Price", plural: "prices" };
  const prices = customResource({ ...names, spec: z.object({ sum: z.number().multipleOf(0.01) }) });
  await cluster.apply(prices.crd);
  await cluster.in(prices, "default").create({ metadata: { name: "a" }, spec: { sum: -0.07 } });
  const seen: number[] = [];
  void operate(cluster.client, { of: prices, reconcile: async (p) => void seen.push(p.spec.sum) });
  await untilTrue(() => seen.length > 0);
  expect(warnings).toEqual([]);
  await cluster.in(prices, "default").patch("a", "merge", { spec: { sum: -0.075 } });
  await untilTrue(() => seen.includes(-0.075) && warnings.length > 0);
  expect(warnings).toEqual([
    expect.stringContaining("Price default/a, but its schema does not: spec.sum"),
  ]);
});
