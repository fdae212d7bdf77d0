// The controllers of endpoints, disruption budgets and load balancers, against the in-memory API.
import { afterEach, expect, spyOn, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import {
  collection,
  coreEvents,
  endpointSlices,
  endpoints,
  ipAddresses,
  podDisruptionBudgets,
  pods,
  replicaSets,
  resource,
  services,
} from "../client/resources.ts";
import { Store } from "../client/store.ts";
import { CheckedManager } from "../testing/checked-manager.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { eventually, until } from "../testing/until.ts";

const running: CheckedManager[] = [];
afterEach(async () => {
  for (const m of running.splice(0)) await m.stop();
});

async function cluster(controller: string) {
  const api = new MemoryApi();
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: [controller],
  });
  running.push(manager);
  await manager.start();
  return api;
}

test("the first Service with a selector does not make the controller index all pods", async () => {
  const api = await cluster("endpoints-controller");
  using addIndex = spyOn(Store.prototype, "addIndex");
  await resource(api, services, "default").create({
    metadata: { name: "web" },
    spec: { selector: { app: "web" }, ports: [{ port: 80 }] },
  });
  await until("the Endpoints", () => resource(api, endpoints, "default").get("web"));
  expect(addIndex).not.toHaveBeenCalled();
});

test("manually written Endpoints are deleted with their Service, and kept if they never had one", async () => {
  const api = await cluster("endpoints-controller");
  const all = resource(api, endpoints, "default");
  await resource(api, services, "default").create({
    metadata: { name: "db" },
    spec: { ports: [{ port: 5432 }] },
  });
  for (const name of ["db", "lock"])
    await all.create({ metadata: { name }, subsets: [{ addresses: [{ ip: "10.1.1.1" }] }] });
  await until("all to be seen", async () => api.drained);
  await resource(api, services, "default").delete("db");
  await until("the end of one", async () => (await all.list()).items.length === 1);
  expect((await all.list()).items[0]!.metadata.name).toBe("lock");
});

test("a Service that never had hints gets no event that they were disabled", async () => {
  const api = await cluster("endpointslice-controller");
  const all = resource(api, services, "default");
  const reported = async () =>
    (await resource(api, coreEvents, "default").list()).items.map((e) => e.message);
  const annotations = { "service.kubernetes.io/topology-mode": "Auto" };
  await all.create({
    metadata: { name: "web", annotations },
    spec: { selector: { app: "web" }, ports: [{ port: 80 }] },
  });
  await until("why it has none", async () => (await reported()).length > 0);
  await all.patch("web", "merge", { metadata: { annotations: null, labels: { seen: "yes" } } });
  await until(
    "the next look",
    async () =>
      (await resource(api, endpointSlices, "default").list()).items[0]?.metadata.labels?.seen,
  );
  await eventually(async () =>
    expect(await reported()).toEqual([expect.stringContaining("Insufficient Node information")]),
  );
});

test("EndpointSlices follow Endpoints written by hand while their Service has no selector", async () => {
  const api = await cluster("endpointslice-mirroring-controller");
  const [all, slices] = [
    resource(api, endpoints, "default"),
    resource(api, endpointSlices, "default"),
  ];
  const db = await resource(api, services, "default").create({
    metadata: { name: "db" },
    spec: { ports: [{ port: 5432 }] },
  });
  for (const name of ["db", "lock"])
    await all.create({
      metadata: { name },
      subsets: [{ addresses: [{ ip: "10.1.1.1" }], ports: [{ port: 5432 }] }],
    });
  const [created] = await until(
    "a slice",
    async () => (await slices.list()).items.length > 0 && (await slices.list()).items,
  );
  expect(created).toMatchObject({
    endpoints: [{ addresses: ["10.1.1.1"] }],
    ports: [{ port: 5432 }],
  });
  await resource(api, services, "default").update({
    ...db,
    spec: { ...db.spec, selector: { app: "db" } },
  });
  await until("its end", async () => (await slices.list()).items.length === 0);
});

test("a PDB uses the scale subresource of a custom resource", async () => {
  const api = await cluster("disruption-controller");
  const rollouts = collection("example.com", "v1", "rollouts", "Rollout");
  api.resources.push(rollouts);
  const spec = { replicas: 4 };
  const owner = await resource(api, rollouts, "default").create({
    metadata: { name: "web" },
    spec,
  } as KubeObject);
  const ownerReferences = [
    {
      apiVersion: "example.com/v1",
      kind: "Rollout",
      name: "web",
      uid: owner.metadata.uid!,
      controller: true,
    },
  ];
  const metadata = { name: "a", labels: { app: "web" }, ownerReferences };
  await resource(api, pods, "default").create({ metadata, spec: { containers: [] } });
  const budgets = resource(api, podDisruptionBudgets, "default");
  await budgets.create({
    metadata: { name: "web" },
    spec: { maxUnavailable: 1, selector: { matchLabels: { app: "web" } } },
  });
  const found = await until("its numbers", async () => (await budgets.get("web")).status);
  expect(found).toMatchObject({ expectedPods: 4, desiredHealthy: 3 });
});

test("an unmanaged pod causes a warning, but does not block other evictions", async () => {
  const api = await cluster("disruption-controller");
  const owner = await resource(api, replicaSets, "default").create({
    metadata: { name: "web" },
    spec: { replicas: 3, selector: {} },
  });
  const ownerReferences = [
    {
      apiVersion: "apps/v1",
      kind: "ReplicaSet",
      name: "web",
      uid: owner.metadata.uid!,
      controller: true,
    },
  ];
  const status: coreV1.PodStatus = {
    phase: "Running",
    conditions: [{ type: "Ready", status: "True" }],
  };
  const make = (name: string, overrides: object = {}) =>
    resource(api, pods, "default").create({
      metadata: { name, labels: { app: "web" }, ...overrides },
      spec: { containers: [] },
      status,
    });
  for (const name of ["a", "b", "c"]) await make(name, { ownerReferences });
  await make("debug");
  const budgets = resource(api, podDisruptionBudgets, "default");
  await budgets.create({
    metadata: { name: "web" },
    spec: { maxUnavailable: 1, selector: { matchLabels: { app: "web" } } },
  });
  const found = await until("its numbers", async () => {
    const s = (await budgets.get("web")).status;
    return s?.currentHealthy === 4 && s;
  });
  expect(found).toMatchObject({ expectedPods: 3, desiredHealthy: 2, disruptionsAllowed: 2 });
  const reported = await until("an event", async () =>
    (await api.list<coreV1.Event>(coreEvents)).items.find((e) => e.reason === "UnmanagedPods"),
  );
  expect(reported.message).toStartWith(
    "Pods selected by this PodDisruptionBudget (selector: &LabelSelector{MatchLabels:map[string]string{app: web,},MatchExpressions:[]LabelSelectorRequirement{},}) were found",
  );
});

test("a PDB reports an unknown scale, and a pod with two PDBs gets a warning", async () => {
  const api = await cluster("disruption-controller");
  const ownerReferences = [
    { apiVersion: "example.com/v1", kind: "Thing", name: "x", uid: "x", controller: true },
  ];
  const labels = { app: "web" };
  for (const name of ["one", "two"])
    await resource(api, podDisruptionBudgets, "default").create({
      metadata: { name },
      spec: { maxUnavailable: 1, selector: { matchLabels: labels } },
    });
  await resource(api, pods, "default").create({
    metadata: { name: "a", labels, ownerReferences },
    spec: { containers: [] },
  });
  const reported = await until("both events", async () => {
    const found = (await api.list<coreV1.Event>(coreEvents)).items.filter(
      (e) => e.type === "Warning",
    );
    return new Set(found.map((e) => e.reason)).size === 2 && found;
  });
  const messageOf = (reason: string) => reported.find((e) => e.reason === reason)?.message;
  expect(messageOf("CalculateExpectedPodCountFailed")).toBe(
    'Failed to calculate the number of expected pods: no matches for kind "Thing" in version "example.com/v1"',
  );
  expect(messageOf("MultiplePodDisruptionBudgets")).toBe(
    'Pod "default"/"a" matches multiple PodDisruptionBudgets, so it can\'t be evicted.',
  );
});

test("LoadBalancer Services get unique addresses, which are reused after their deletion", async () => {
  const api = new MemoryApi();
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers: ["service-lb-controller"],
    loadBalancerCidr: "192.0.2.0/30",
  });
  running.push(manager);
  const all = resource(api, services, "default");
  const make = (name: string) =>
    all.create({
      metadata: { name },
      spec: { type: "LoadBalancer", clusterIP: "10.96.0.9", ports: [{ port: 80 }] },
    });
  const addressOf = async (name: string) =>
    (await all.get(name)).status?.loadBalancer?.ingress?.[0]?.ip;
  // This Service exists before the controller starts.
  await make("one");
  await manager.start();
  await until("an address", async () => (await addressOf("one")) === "192.0.2.2");
  for (const name of ["two", "three"]) await make(name);
  await until("a second address", async () => (await addressOf("two")) === "192.0.2.1");
  const eventOf = async (reason: string) =>
    (await resource(api, coreEvents).list()).items.find((e) => e.reason === reason);
  const event = await until("word of the full network", () => eventOf("SyncLoadBalancerFailed"));
  expect([event.involvedObject.name, event.message]).toEqual([
    "three",
    "Error syncing load balancer: no addresses are left in 192.0.2.0/30",
  ]);
  await all.delete("one");
  await until(
    "the address that is free again",
    async () => (await addressOf("three")) === "192.0.2.2",
  );
  await all.update({
    ...(await all.get("two")),
    spec: { type: "ClusterIP", clusterIP: "10.96.0.9", ports: [{ port: 80 }] },
  });
  await until(
    "an empty status",
    async () => (await all.get("two")).status?.loadBalancer?.ingress?.length === 0,
  );
  await until(
    "the address to be let go",
    async () => (await resource(api, ipAddresses).list()).items.length === 1,
  );
});
