// What only the etcd datastore has.
//
// @integration

import { afterEach, beforeEach, expect, test } from "bun:test";
import { visitAll } from "../../client/etcd/prefix.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import { Informer } from "../../client/informer.ts";
import {
  namespaces,
  networkPolicies,
  nodes,
  pods,
  serviceAccounts,
} from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { openEtcd } from "../../components/calico/datastore.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { freePorts } from "../../testing/ports.ts";
import { eventually, until } from "../../testing/until.ts";
import { ContainerEndpoint } from "../cni/endpoints.ts";
import { Ipam } from "../ipam/mod.ts";
import { checkAddresses } from "../ipam/report.ts";
import { Copiers } from "../kube-controllers/copiers.ts";
import { podEndpoint } from "../kubernetes/workloads.ts";
import { checkAddressIsFree, createDefaultPools } from "../node/startup.ts";
import { kubeControllersConfigurations } from "../resources/kube-controllers.ts";
import { workloadEndpoints } from "../resources/workloads.ts";
import { withPolicyNames } from "./client/policy-names.ts";
import type { CalicoDatastore } from "./model/datastore.ts";
import { datastoreKinds } from "./model/kinds.ts";
import { startStore } from "./testing.ts";

const RESOURCES = "/calico/resources/v3/projectcalico.org";
const policies = datastoreKinds.get("globalnetworkpolicies")!;

let stack: AsyncDisposableStack;
let raw: StoreClient;
let datastore: CalicoDatastore;
let api: ApiTransport;

beforeEach(async () => {
  stack = new AsyncDisposableStack();
  const store = await startStore(stack);
  raw = store.client();
  datastore = stack.use(await openEtcd({ etcdEndpoints: store.address }));
  api = datastore.api;
});
afterEach(() => stack.disposeAsync());

const create = (plural: string, name: string, spec: object) =>
  api.create(datastoreKinds.get(plural)!, { metadata: { name }, spec });
const remove = (plural: string, name: string) =>
  api.delete({ ...datastoreKinds.get(plural)!, name });
const put = (key: string, value: string) =>
  raw.txn([], [{ type: "put", key: Buffer.from(key), value: Buffer.from(value) }]);
const compact = async () => raw.compact((await put("other", "")).revision);
const errorOf = (request: Promise<unknown>): Promise<string> =>
  request.then(() => "accepted", String);

async function dump(prefix: string): Promise<Record<string, unknown>> {
  const found: Record<string, unknown> = {};
  await visitAll(raw, prefix, ({ key, value }) => {
    found[Buffer.from(key).toString().slice(prefix.length)] = JSON.parse(
      Buffer.from(value).toString(),
    );
  });
  return found;
}

test("keys and values are libcalico-go's, and deleting a Node releases its addresses", async () => {
  await create("nodes", "host-1", {});
  await create("ippools", "pool", { cidr: "10.65.0.0/30", blockSize: 30 });
  await create("networkpolicies", "web", { egress: [{ action: "Deny" }] });
  await create("ipamconfigurations", "default", { strictAffinity: true });
  await new Ipam(api).assign({ family: "IPv4", node: "host-1", handle: "lab.web" });
  expect(await dump(RESOURCES)).toMatchObject({
    "/ippools/pool": {
      kind: "IPPool",
      apiVersion: "projectcalico.org/v3",
      spec: { ipipMode: "Never" },
    },
    "/networkpolicies/default/web": {
      metadata: { annotations: { "projectcalico.org/metadata": '{"name":"web"}' } },
      spec: { types: ["Egress"] },
    },
  });
  expect(await dump("/calico/ipam/v2")).toMatchObject({
    "/assignment/ipv4/block/10.65.0.0-30": {
      affinity: "host:host-1",
      affinity_claim_time: expect.any(String),
      allocations: [0, null, null, null],
    },
    "/config": { strict_affinity: true, auto_allocate_blocks: true },
    "/handle/lab.web": { block: { "10.65.0.0/30": 1 } },
    "/host/host-1/ipv4/block/10.65.0.0-30": { state: "confirmed" },
  });
  await remove("nodes", "host-1");
  expect(Object.keys(await dump("/calico/ipam/v2"))).toEqual(["/config"]);
});

test("a WorkloadEndpoint needs its derived name, and single addresses", async () => {
  const spec = {
    node: "n",
    orchestrator: "o",
    workload: "w",
    endpoint: "e",
    interfaceName: "tap0",
  };
  expect(await errorOf(create("workloadendpoints", "vm", spec))).toContain("expected name n-o-w-e");
  expect(
    await errorOf(create("workloadendpoints", "n-o-w-e", { ...spec, ipNetworks: ["10.0.0.0/8"] })),
  ).toContain("multiple addresses");
  const first = { ...spec, ipNetworks: ["10.0.0.1/32"] };
  await create("workloadendpoints", "n-o-w-e", first);
  expect(
    await errorOf(create("workloadendpoints", "n-o-x-e", { ...first, workload: "x" })),
  ).toContain("has the same address");
});

test.each([
  ["bgppeers", { peerSelector: "a = b" }, "spec.peerSelector"],
  ["bgppeers", { peerIP: "192.0.2.1/24", asNumber: 1 }, "spec.peerIP"],
  ["bgpconfigurations", {}, "must be default or node."],
  ["ippools", { cidr: "10.0.0.0/16", nodeSelector: "has((" }, "spec.nodeSelector"],
  ["networkpolicies", { selector: "a = b" }, "unexpected characters"],
])("%s with %j are rejected", async (plural, spec, message) => {
  expect(await errorOf(create(plural, "a", spec))).toContain(message);
});

test("ipam check finds an address that a leaked endpoint shares, and kube-controllers deletes that endpoint", async () => {
  const cluster = new MemoryApi();
  const namespace = "default";
  for (const name of ["live", "deleted"]) {
    const pod = { metadata: { name, namespace }, spec: { containers: [] } };
    if (name === "live") await cluster.create({ ...pods, namespace }, pod);
    await api.create(
      workloadEndpoints,
      podEndpoint(pod, {
        node: "n",
        endpoint: "eth0",
        interfaceName: name,
        ipNetworks: ["10.0.0.1"],
      }),
    );
  }
  expect(
    checkAddresses({ pools: [], blocks: [], handles: [], pods: await datastore.workloads() })
      .duplicates,
  ).toEqual(["10.0.0.1"]);
  const clock = new SimulatedClock();
  await stack.adopt(new Copiers(cluster, api, { clock }), (running) => running.stop()).start();
  await eventually(async () => {
    await clock.advance(60_000);
    expect((await datastore.workloads()).map(({ metadata }) => metadata.name)).toEqual(["live"]);
  });
});

const withSpec = (spec: unknown): string =>
  JSON.stringify({ kind: policies.kind, metadata: {}, spec });

test.each([
  "",
  "null",
  "{",
  "{}",
  withSpec(7),
  withSpec({ ingress: [{ action: "Allow", sorce: { nets: ["10.0.0.0/8"] } }] }),
  withSpec({ selector: "(all()" }),
  withSpec({ ingress: [{ action: "Allow", destination: { ports: [80] } }] }),
])("the invalid value %p leaves the last valid policy in force", async (value) => {
  const key = `${RESOURCES}/globalnetworkpolicies/deny`;
  const valid = await create(policies.resource, "deny", { ingress: [{ action: "Deny" }] });
  await using informer = new Informer(api, policies);
  informer.start();
  await informer.synced;
  await put(key, value);
  await put(`${key}-new`, value);
  const later = await create(policies.resource, "later", {});
  await until("the next event", () => informer.lister.get("later"));
  expect(informer.lister.list()).toEqual([valid, later]);
  expect((await api.list(policies)).items).toEqual([valid, later]);
  await compact();
  expect((await api.list(policies)).items).toEqual([valid, later]);
  await remove(policies.resource, "deny");
  await eventually(() => expect(informer.lister.list()).toEqual([later]));
});

test("after a compaction, a restarted node follows all resources but the invalid one", async () => {
  const key = `${RESOURCES}/globalnetworkpolicies/broken`;
  await create(policies.resource, "broken", {});
  const valid = await create(policies.resource, "valid", {});
  await put(key, "{");
  await compact();
  await using informer = new Informer(api, policies);
  informer.start();
  await informer.synced;
  const later = await create(policies.resource, "later", {});
  await eventually(() => expect(informer.lister.list()).toEqual([valid, later]));
  expect(await errorOf(api.list(policies))).toContain(key);
});

test("an invalid pool or node neither stops a node's start, nor loses its addresses", async () => {
  await create("nodes", "host-1", {});
  await create("ippools", "pool", { cidr: "10.65.0.0/30", blockSize: 30 });
  const ipam = new Ipam(api);
  await ipam.assign({ family: "IPv4", node: "host-1", handle: "lab.web" });
  const before = await dump("/calico/ipam/v2");
  await put(`${RESOURCES}/ippools/pool`, "{");
  await put(`${RESOURCES}/nodes/host-1`, "{");
  await compact();
  await createDefaultPools(api, { CALICO_IPV4POOL_CIDR: "10.65.0.0/16" });
  await checkAddressIsFree(api, "host-2", "192.0.2.2");
  expect(await errorOf(ipam.releaseBlocksOutsidePools())).toContain("ippools/pool");
  expect(await dump("/calico/ipam/v2")).toEqual(before);
});

test("a compacted watch resynchronizes", async () => {
  await create(policies.resource, "old", {});
  const compacted = Promise.withResolvers<void>();
  const delayed: ApiTransport = {
    ...api,
    async *watch(target, options, signal) {
      await compacted.promise;
      yield* api.watch(target, options, signal);
    },
  };
  await using informer = new Informer(delayed, policies);
  informer.start();
  await informer.synced;
  await remove(policies.resource, "old");
  const created = await create(policies.resource, "new", {});
  await compact();
  compacted.resolve();
  await eventually(() => expect(informer.lister.list()).toEqual([created]));
});

test("a policy that an old Calico stored without annotations loses its prefix", async () => {
  await put(`${RESOURCES}/globalnetworkpolicies/default.web`, withSpec({}));
  expect((await withPolicyNames(api).list(policies)).items).toMatchObject([
    { metadata: { name: "web" } },
  ]);
});

test("a replaced etcd is noticed, although it has the same keys at the same revisions", async () => {
  const [port] = freePorts(1);
  const startWith = async (order: number, owner: AsyncDisposableStack): Promise<void> => {
    raw = (await startStore(owner, port)).client();
    await put(`${RESOURCES}/globalnetworkpolicies/web`, withSpec({ order }));
  };
  const first = stack.use(new AsyncDisposableStack());
  await startWith(1, first);
  await using node = await openEtcd({ etcdEndpoints: `127.0.0.1:${port}` });
  await using informer = new Informer(node.api, policies);
  let updated: unknown;
  informer.on({ update: (_, policy) => (updated = policy) });
  informer.start();
  await informer.synced;
  await first.disposeAsync();
  await until("the loss of etcd", node.trouble);
  await startWith(2, stack);
  await until("readiness", () => !node.trouble());
  expect(updated).toMatchObject({ spec: { order: 2 } });
});

test("kube-controllers deletes a stale node at its start, but not one that precedes its kubelet", async () => {
  const cluster = new MemoryApi();
  const stored = () => dump(`${RESOURCES}/nodes/`);
  await cluster.create(nodes, { metadata: { name: "known", labels: { a: "b" } } });
  await datastore.registerNode("stale", "stale");
  await stack.adopt(new Copiers(cluster, api), (running) => running.stop()).start();
  for (const name of ["early", "known"]) await datastore.registerNode(name, name);
  await eventually(async () => {
    expect(await stored()).toMatchObject({ known: { metadata: { labels: { a: "b" } } } });
    expect(Object.keys(await stored())).toEqual(["early", "known"]);
  });
});

test("kube-controllers copies no labels of nodes while syncLabels is Disabled", async () => {
  const cluster = new MemoryApi();
  const stored = () => dump(`${RESOURCES}/nodes/`);
  const controllers = (syncLabels: string) => ({ controllers: { node: { syncLabels } } });
  await create("kubecontrollersconfigurations", "default", controllers("Disabled"));
  await cluster.create(nodes, { metadata: { name: "known", labels: { a: "b" } } });
  for (const name of ["known", "stale"]) await datastore.registerNode(name, name);
  await stack.adopt(new Copiers(cluster, api), (running) => running.stop()).start();
  await eventually(async () => expect(Object.keys(await stored())).toEqual(["known"]));
  expect(await stored()).not.toHaveProperty("known.metadata.labels.a");
  await api.patch({ ...kubeControllersConfigurations, name: "default" }, "merge", {
    spec: controllers("Enabled"),
  });
  await eventually(async () => expect(await stored()).toHaveProperty("known.metadata.labels.a"));
});

test("kube-controllers copies policies, namespaces, ServiceAccounts and labels, and leaves other objects alone", async () => {
  const cluster = new MemoryApi();
  const metadata = { name: "web", namespace: "shop", labels: { a: "b" } };
  const pod = { metadata, spec: { containers: [] } };
  await cluster.create(namespaces, { metadata: { name: "shop", labels: { a: "b" } } });
  await cluster.create(nodes, { metadata: { name: "kube-1", labels: { a: "b" } } });
  await cluster.create({ ...serviceAccounts, namespace: "shop" }, { metadata });
  await cluster.create(
    { ...pods, namespace: "shop" },
    { ...pod, metadata: { ...metadata, labels: { a: "changed" } } },
  );
  const ports = Array.from({ length: 60 }, (_, i) => ({ port: i + 1 }));
  await cluster.create(
    { ...networkPolicies, namespace: "shop" },
    { metadata, spec: { podSelector: { matchLabels: { a: "b" } }, ingress: [{ ports }] } },
  );
  await datastore.registerNode("n1", "kube-1");
  await datastore.registerNode("plain");
  await create("profiles", "kns.deleted", {});
  await create("profiles", "lab", {});
  const args = { K8S_POD_NAMESPACE: "shop", K8S_POD_NAME: "web" };
  const sandbox = (containerId: string) =>
    new ContainerEndpoint(api, "n1", {
      command: "ADD",
      containerId,
      args,
      ifName: "eth0",
      netns: "",
      config: { type: "calico" },
    });
  for (const id of ["old", "new"]) await sandbox(id).write({ interfaceName: "cali1" }, pod);
  await sandbox("old").remove();

  const copiers = stack.adopt(new Copiers(cluster, api), (running) => running.stop());
  await copiers.start();
  await eventually(async () =>
    expect(await dump(RESOURCES)).toMatchObject({
      "/profiles/kns.shop": { spec: { labelsToApply: { "pcns.a": "b" } } },
      "/profiles/ksa.shop.web": { spec: { labelsToApply: { "pcsa.a": "b" } } },
      "/networkpolicies/shop/knp.default.web": {
        spec: { order: 1000, selector: "projectcalico.org/orchestrator == 'k8s' && a == 'b'" },
      },
      "/workloadendpoints/shop/n1-k8s-web-eth0": { metadata: { labels: { a: "changed" } } },
      "/nodes/n1": { metadata: { labels: { a: "b" } } },
    }),
  );
  await cluster.delete({ ...networkPolicies, ...metadata });
  await cluster.delete({ ...nodes, name: "kube-1" });
  await eventually(async () => {
    const keys = Object.keys(await dump(RESOURCES)).filter((key) => /^\/(n|p|w)/.test(key));
    expect(keys).toEqual([
      "/nodes/plain",
      "/profiles/kns.shop",
      "/profiles/ksa.shop.web",
      "/profiles/lab",
    ]);
  });
});
