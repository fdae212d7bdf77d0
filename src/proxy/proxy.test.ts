// Which changes make kube-proxy sync, and with what. resync.test.ts covers its use of nft.

import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { InformerFactory } from "../client/informer.ts";
import { coreEvents, endpointSlices, nodes, resource, services } from "../client/resources.ts";
import type { Listener } from "../network/model/ports.ts";
import { sum } from "../platform/sum.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { freePort } from "../testing/ports.ts";
import { NftablesProxier } from "./nftables-proxier.ts";
import { KubeProxy, type ProxyOptions } from "./proxy.ts";
import { service, slice } from "./testing.ts";
import { nodeIPsOf } from "./topology.ts";

const ZONE = "topology.kubernetes.io/zone";
const web = service("web", { clusterIP: "10.96.0.1", ports: [{ port: 80, nodePort: 30080 }] });
let stack: AsyncDisposableStack;
let api: MemoryApi;
let clock: SimulatedClock;

beforeEach(async () => {
  stack = new AsyncDisposableStack();
  api = new MemoryApi();
  clock = new SimulatedClock();
  await api.create(nodes, { metadata: { name: "n1", labels: { [ZONE]: "a" } } });
  await resource(api, services, "default").create(web);
});
afterEach(() => stack.disposeAsync());

function newProxy(options: Partial<ProxyOptions> = {}) {
  const stub = (name: keyof NftablesProxier) =>
    stack.use(spyOn(NftablesProxier.prototype, name as "apply").mockResolvedValue());
  for (const name of ["clearStaleFlows", "stop"] as const) stub(name);
  const proxier = {
    prepare: stub("prepare"),
    start: stub("start"),
    set: stub("set"),
    setNetworks: stub("setNetworks"),
    apply: stub("apply"),
    resync: stub("resync"),
  };
  const proxy = new KubeProxy({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    nodeName: "n1",
    tableName: "t",
    podCidrs: [],
    clock,
    ...options,
  });
  stack.defer(() => proxy.stop());
  /** Returns the arguments of the Services' syncs since the last call. */
  async function synced(ms = 1000): Promise<unknown[][]> {
    await api.idle();
    clock.advance(ms);
    await api.idle();
    const calls = [...proxier.set.mock.calls];
    proxier.set.mockClear();
    return calls;
  }
  return { proxy, proxier, synced };
}

async function start(options?: Partial<ProxyOptions>) {
  const made = newProxy(options);
  await made.proxy.start();
  await made.synced();
  made.proxier.apply.mockClear();
  return made;
}

const events = () =>
  api
    .all<core.Event>(coreEvents)
    .filter(({ reason }) => reason !== "Starting")
    .map(({ reason, count }) => `${reason} ${count}`);
const annotate = (annotations: object) =>
  resource(api, services, "default").patch("web", "merge", { metadata: { annotations } });

test("the first sync has the node's zone, also from an informer that already runs (kubernetes#143811)", async () => {
  const informers = stack.use(new InformerFactory(api));
  const { synced: hasNode } = informers.for(nodes, { fieldSelector: "metadata.name=n1" });
  informers.start();
  await hasNode;
  const { proxy, synced } = newProxy({ informers });
  await proxy.start();
  expect((await synced())[0]![3]).toMatchObject({ zone: "a" });
});

test("a node's new IP reaches the rules, and its heartbeat causes no sync (kubernetes#138183)", async () => {
  const { proxier, synced } = await start({ nodeportAddresses: ["primary"] });
  const report = (status: object) =>
    api.patch({ ...nodes, name: "n1", subresource: "status" }, "merge", { status });
  await report({ conditions: [] });
  expect(await synced()).toEqual([]);
  await report({
    addresses: [
      { type: "Hostname", address: "n1" },
      { type: "InternalIP", address: "192.0.2.1" },
    ],
  });
  expect(await synced()).toHaveLength(1);
  expect(proxier.setNetworks).toHaveBeenLastCalledWith(expect.anything(), ["192.0.2.1"]);
});

test("a slice that moves leaves its former Service, and a deleted Service loses its rules", async () => {
  const { synced } = await start({
    kubernetesVersion: "1.36",
    featureGates: { AllowServiceExternalIPs: false },
  });
  const slices = resource(api, endpointSlices, "default");
  await slices.create(slice("web", [], []));
  expect(await synced()).toMatchObject([["default/web", {}, [{}], {}]]);
  await slices.patch("web-1", "merge", { metadata: { labels: null } });
  expect(await synced()).toMatchObject([["default/web", {}, [], {}]]);
  await resource(api, services, "default").delete("web");
  expect(await synced()).toMatchObject([["default/web", undefined, [], {}]]);
});

test("the programming latency counts only changes with a time, after the start", async () => {
  const slices = resource(api, endpointSlices, "default");
  const annotations = {
    "endpoints.kubernetes.io/last-change-trigger-time": new Date(clock.now()).toISOString(),
  };
  const timed = (name: string) =>
    slices.create({ ...slice("web", [], []), metadata: { name, annotations } });
  await timed("before");
  const { proxy, synced } = await start();
  await timed("after");
  await slices.create(slice("web", [], []));
  await synced();
  expect(proxy.metrics.text()).toMatch(
    /^kubeproxy_network_programming_duration_seconds_count\S* 1$/m,
  );
});

test("an invalid annotation gets one event", async () => {
  const { synced } = await start();
  await annotate({ "kubun.dev/load-balancing": "best" });
  await annotate({ other: "a" });
  await annotate({ "kubun.dev/load-balancing": null });
  await synced();
  expect(events()).toEqual(["InvalidLoadBalancing 1"]);
});

test("a new route of the host causes one sync, also while another runs", async () => {
  let routed: string[] = [];
  const { proxier, synced } = await start({ hostRoutedCidrs: () => routed });
  const slow = Promise.withResolvers<void>();
  proxier.apply.mockReturnValueOnce(slow.promise);
  for (const cidr of ["10.96.1.0/24", "10.96.2.0/24"]) {
    routed = [cidr];
    await synced(2000);
  }
  expect(proxier.apply).toHaveBeenCalledTimes(1);
  slow.resolve();
  for (let i = 0; i < 3; i++) await synced(2000);
  expect(proxier.apply).toHaveBeenCalledTimes(2);
  expect(proxier.setNetworks).toHaveBeenLastCalledWith(
    { serviceCidrs: [], hostRoutedCidrs: routed },
    [],
  );
});

test("after a burst of two, syncs keep the minimum period", async () => {
  const { synced } = await start({ nftablesMinSyncPeriod: 1000 });
  const counts: number[] = [];
  for (const wait of [3, 3, 3, 1000]) {
    await annotate({ change: String(counts.length) });
    counts.push((await synced(wait)).length);
  }
  expect(counts).toEqual([1, 1, 0, 1]);
});

test("a Service is synced again until its node port is free", async () => {
  let isHeld = true;
  const { synced } = await start({
    portClaims: {
      claim: (_, claims) => new Map(isHeld ? claims.map((claim) => [claim, "other"]) : []),
      listen() {},
      listeners: () => [],
    },
  });
  expect(events()).toEqual(["PortInUse 1"]);
  isHeld = false;
  expect(await synced(3000)).toHaveLength(1);
  expect(await synced(3000)).toEqual([]);
});

async function startWithHealthCheck() {
  const healthCheckNodePort = freePort();
  await resource(api, endpointSlices, "default").create(
    slice("web", [{ ip: "10.0.0.1" }], [{ port: 80 }]),
  );
  await resource(api, services, "default").patch("web", "merge", {
    spec: { type: "LoadBalancer", externalTrafficPolicy: "Local", healthCheckNodePort },
  });
  const health = async () => (await fetch(`http://127.0.0.1:${healthCheckNodePort}`)).status;
  return { ...(await start()), health };
}

test("the health ports fail once a change has failed for two sync periods, and retries back off", async () => {
  const { proxy, proxier, synced, health } = await startWithHealthCheck();
  proxier.apply.mockRejectedValue(new Error("no memory"));
  await annotate({ a: "b" });
  await synced(3);
  await synced(10);
  expect(proxier.apply).toHaveBeenCalledTimes(1);
  expect(proxy.notReady()).toContain("no memory");
  await synced(59_000);
  expect(await health()).toBe(200);
  await synced(1000);
  expect(await health()).toBe(503);
  proxier.apply.mockResolvedValue();
  await synced(40_000);
  expect(await health()).toBe(200);
});

test("the health ports fail while a sync hangs, and count only endpoints that have rules", async () => {
  const { proxier, synced, health } = await startWithHealthCheck();
  const hung = Promise.withResolvers<void>();
  proxier.apply.mockReturnValueOnce(hung.promise);
  await resource(api, endpointSlices, "default").delete("web-1");
  await synced();
  expect(await health()).toBe(200);
  await synced(60_000);
  expect(await health()).toBe(503);
  hung.resolve();
});

test("without the API server, the health ports pass, and the metrics show a stale cache", async () => {
  const { proxy, synced, health } = await startWithHealthCheck();
  expect(proxy.metrics.text()).toContain("\nkubun_cache_stale 0\n");
  const trouble = { get: () => "watch of services: connection refused" };
  const original = Object.getOwnPropertyDescriptor(InformerFactory.prototype, "trouble")!;
  Object.defineProperty(InformerFactory.prototype, "trouble", trouble);
  stack.defer(() => void Object.defineProperty(InformerFactory.prototype, "trouble", original));
  await synced(120_000);
  expect(await health()).toBe(200);
  expect(proxy.notReady()).toBe(trouble.get());
  expect(proxy.metrics.text()).toContain("\nkubun_cache_stale 1\n");
});

test("a deleted Node is not eligible for load balancers until it is back", async () => {
  const { proxy, synced } = await start();
  await api.delete({ ...nodes, name: "n1" });
  await synced();
  expect(proxy.isNodeTerminating).toBe(true);
  await api.create(nodes, { metadata: { name: "n1" } });
  await synced();
  expect(proxy.isNodeTerminating).toBe(false);
});

test("the start fails with the first sync", async () => {
  const { proxy, proxier } = newProxy();
  proxier.apply.mockRejectedValue(new Error("no memory"));
  await expect(proxy.start()).rejects.toThrow("no memory");
});

test.each(["prepare", "apply", "resync"] as const)(
  "a proxy that is stopped during %s does nothing more",
  async (step) => {
    const { proxy, proxier, synced } = newProxy({ nftablesSyncPeriod: 5000 });
    proxier[step].mockImplementation(() => api.idle().then(() => proxy.stop()));
    await proxy.start();
    for (let i = 0; i < 3; i++) await synced(5000);
    const counts = { prepare: [0, 0, 0], apply: [1, 0, 0], resync: [1, 1, 1] };
    expect(
      [proxier.apply, proxier.start, proxier.resync].map(({ mock }) => mock.calls.length),
    ).toEqual(counts[step]);
  },
);

test("records the Event Starting for its Node", async () => {
  await start();
  expect(api.all<core.Event>(coreEvents)).toMatchObject([
    { reason: "Starting", type: "Normal", involvedObject: { kind: "Node", name: "n1" } },
  ]);
});

test("network programming latency counts a change once, and no deletion", async () => {
  const { proxy, synced } = await start();
  const slices = resource(api, endpointSlices, "default");
  const made = slice("web", [{ ip: "10.0.0.1" }], [{ port: 80 }]);
  made.metadata.annotations = {
    "endpoints.kubernetes.io/last-change-trigger-time": new Date(clock.now()).toISOString(),
  };
  await slices.create(made);
  await slices.patch(made.metadata.name!, "merge", { metadata: { labels: { a: "b" } } });
  await slices.delete(made.metadata.name!);
  await synced();
  expect(proxy.metrics.text()).toContain(
    "kubeproxy_network_programming_duration_seconds_count 1\n",
  );
});

test.each([
  [["203.0.113.0/24"], ["NodePortsUnserved"]],
  [["primary"], ["NodePortsUnserved"]],
  [["203.0.113.0/24", "localhost"], []],
  [[], []],
])(
  "--nodeport-addresses=%p on a Node without addresses has the findings %p",
  async (nodeportAddresses, codes) => {
    const { proxy } = await start({ nodeportAddresses });
    expect<string[]>(proxy.findings.map(({ code }) => code)).toEqual(codes);
  },
);

test("a requested health address that is in use is a finding", async () => {
  using other = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const health = [{ host: "127.0.0.1", port: other.port, flag: "healthz-bind-address" }];
  const { proxy } = await start({ status: { health, status: [] } });
  expect(proxy.findings).toEqual([
    { code: "ProxyPortInUse", detail: expect.stringContaining(`address=127.0.0.1:${other.port}`) },
  ]);
});

test("a Node's ExternalIP stands in for a missing InternalIP of its family", () => {
  const addresses = [
    { type: "ExternalIP", address: "192.0.2.1" },
    { type: "ExternalIP", address: "fd00::2" },
    { type: "InternalIP", address: "fd00::1" },
  ];
  expect(nodeIPsOf({ metadata: {}, status: { addresses } } as core.Node, "::")).toEqual([
    "fd00::1",
    "192.0.2.1",
  ]);
});

test("a slice's port that is out of range gets one Event on its Service", async () => {
  const { synced } = await start();
  const ports = [{ port: 80_800 }];
  await resource(api, endpointSlices, "default").create(slice("web", [], ports));
  await synced();
  await annotate({ changed: "yes" });
  await synced();
  await synced();
  expect(events()).toEqual(["InvalidEndpointPort 1"]);
});

test("an external IP is ignored for as long as it is another Service's cluster IP", async () => {
  const { synced } = await start();
  const externalIPs = ["10.96.0.1", "10.96.0.2", "192.0.2.1"];
  const other = service("other", { clusterIP: "10.96.0.2", externalIPs, ports: [{ port: 80 }] });
  const usedIPs = async () =>
    ((await synced()).find(([key]) => key === "default/other")![1] as core.Service).spec
      .externalIPs;
  await resource(api, services, "default").create(other);
  expect(await usedIPs()).toEqual(["10.96.0.2", "192.0.2.1"]);
  await resource(api, services, "default").delete("web");
  expect(await usedIPs()).toEqual(externalIPs);
  expect(events()).toEqual(["AddressInUse 1"]);
});

test("a Service keeps as many external IPs as give 100,000 combinations with its ports", async () => {
  const { synced } = await start();
  const externalIPs = Array.from({ length: 101 }, (_, i) => `192.0.2.${i}`);
  const ports = Array.from({ length: 1000 }, (_, i) => ({ name: `p${i}`, port: i + 1 }));
  await resource(api, services, "default").patch("web", "merge", { spec: { externalIPs, ports } });
  const { spec } = (await synced())[0]![1] as core.Service;
  expect(spec.externalIPs).toEqual(externalIPs.slice(0, 100));
  await synced();
  expect(events()).toEqual(["TooManyAddresses 1"]);
  const loadBalancerSourceRanges = externalIPs.map((ip) => `${ip}/32`);
  await resource(api, services, "default").patch("web", "merge", {
    spec: { loadBalancerSourceRanges },
  });
  expect(((await synced())[0]![1] as core.Service).spec.externalIPs).toEqual([]);
});

test("an ignored value gets its Event again only if it was fixed, or its Service deleted, meanwhile", async () => {
  const { synced } = await start();
  const all = resource(api, services, "default");
  const other = service("other", { clusterIP: "10.96.0.2", externalIPs: ["10.96.0.1"] });
  const use = (externalIPs: string[]) => all.patch("other", "merge", { spec: { externalIPs } });
  const counts: number[] = [];
  for (const change of [
    () => all.create(other),
    () => use(["10.96.0.1", "192.0.2.1"]),
    () => use(["10.96.0.1", "192.0.2.2"]),
    () => use([]),
    () => use(["10.96.0.1"]),
    () => all.delete("other"),
    () => all.create(other),
  ]) {
    await change();
    await synced();
    await synced();
    const found = api.all<core.Event>(coreEvents).filter(({ reason }) => reason === "AddressInUse");
    counts.push(sum(found.map(({ count = 1 }) => count)));
  }
  expect(counts).toEqual([1, 1, 1, 1, 2, 2, 3]);
});

test("an external IP yields to a newer Service's cluster IP, and is back when a change of type releases that", async () => {
  const { synced } = await start();
  const all = resource(api, services, "default");
  const usedIPs = async () =>
    ((await synced()).find(([key]) => key === "default/web")![1] as core.Service).spec.externalIPs;
  await all.patch("web", "merge", { spec: { externalIPs: ["10.96.0.2"] } });
  expect(await usedIPs()).toEqual(["10.96.0.2"]);
  await all.create(service("newer", { clusterIP: "10.96.0.2" }));
  expect(await usedIPs()).toEqual([]);
  await all.patch("newer", "merge", { spec: { type: "ExternalName", clusterIP: null } });
  expect(await usedIPs()).toEqual(["10.96.0.2"]);
});

test("a resync takes a port from a Service if a machine that needs it has joined", async () => {
  const listeners: Listener[] = [];
  const { synced } = await start({
    nftablesSyncPeriod: 5000,
    portClaims: {
      claim: (_, claims) => new Map(listeners.map(({ owner }) => [claims[0]!, owner])),
      listen() {},
      listeners: () => listeners,
    },
  });
  listeners.push({ owner: "the kubelet", protocol: "tcp", port: 30080 });
  expect((await synced(5000)).map(([key]) => key)).toEqual(["default/web"]);
  expect(events()).toEqual(["PortInUse 1"]);
});

test("the conntrack flags are applied only by a proxy that may set sysctls", async () => {
  const values: unknown[] = [];
  // A machine without conntrack logs the value instead.
  const warn = (_: string, fields?: Record<string, unknown>) => void values.push(fields?.value);
  const log = { info() {}, warn, error() {} };
  const options = { conntrackUdpTimeout: 7000, usesLocalhost: false, log };
  await start(options);
  expect(values).toEqual([]);
  await start({ ...options, setSysctl: (_, value) => void values.push(value) });
  expect(values).toEqual(["7"]);
});
