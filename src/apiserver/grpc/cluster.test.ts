// The Cluster gRPC service.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Code, connectServices, type RpcError, type Services } from "../../client/services.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { readStoredNetwork } from "./stored-network.ts";
import { topologyOf } from "./topology.ts";

let s: TestApiServer;
let services: Services;

beforeAll(async () => {
  s = await startApiServer({ disabledAdmission: ["ServiceAccount", "TaintNodesByCondition"] });
  services = await connectServices({ kubeconfig: s.kubeconfig });
  for (const [name, cpu] of [
    ["small", "1"],
    ["large", "4"],
  ]) {
    await s.call("POST", "/api/v1/nodes", { metadata: { name }, spec: {} });
    const status = {
      allocatable: { cpu, memory: "4Gi", pods: "9" },
      conditions: [{ type: "Ready", status: "True" }],
    };
    await s.call(
      "PATCH",
      `/api/v1/nodes/${name}/status`,
      { status },
      "application/merge-patch+json",
    );
  }
  const pods = "/api/v1/namespaces/default/pods";
  const containers = [
    {
      name: "c",
      image: "x",
      resources: { requests: { cpu: "2" } },
      ports: [{ name: "http", containerPort: 80 }],
    },
  ];
  for (const [name, ip] of [
    ["client", "10.0.0.1"],
    ["web", "10.0.0.2"],
  ]) {
    await s.call("POST", pods, { metadata: { name, labels: { app: name } }, spec: { containers } });
    const status = { phase: "Running", podIP: ip, podIPs: [{ ip }] };
    await s.call("PATCH", `${pods}/${name}/status`, { status }, "application/merge-patch+json");
  }
  await s.call("POST", "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies", {
    metadata: { name: "closed" },
    spec: { podSelector: { matchLabels: { app: "web" } }, ingress: [{ ports: [{ port: 80 }] }] },
  });
});
afterAll(async () => {
  services?.[Symbol.dispose]();
  await s?.[Symbol.asyncDispose]();
});

const inDefault = (name: string) => ({ namespace: "default", name });
const refused = (call: Promise<unknown>): Promise<[Code, string]> =>
  call.then(
    () => [Code.OK, ""],
    ({ code, message }: RpcError) => [code, message],
  );

test("explains a scheduling decision", async () => {
  const { schedulerName, nodes } = await services.cluster.explainScheduling({
    namespace: "default",
    pod: "web",
  });
  expect(schedulerName).toBe("default-scheduler");
  expect(
    nodes.map(({ name, total, refused }) => [
      name,
      total !== undefined,
      refused.map(({ plugin, reason }) => [plugin, reason]),
    ]),
  ).toEqual([
    ["large", true, []],
    ["small", false, [["NodeResourcesFit", "Insufficient cpu"]]],
  ]);
  expect(nodes[0]!.scores.NodeResourcesFit).toBeGreaterThan(0);
});

test("explains reachability, with the deciding rule", async () => {
  const ask = (port: string) =>
    services.cluster.explainReachability({
      from: inDefault("client"),
      to: { case: "pod", value: inDefault("web") },
      port,
    });
  expect(await ask("http")).toMatchObject({
    allowed: true,
    egress: "no policy selects it",
    ingress: expect.stringContaining("default/closed"),
  });
  expect(await ask("81")).toMatchObject({
    allowed: false,
    ingress: expect.stringContaining("allows it"),
  });
  const out = await services.cluster.explainReachability({
    from: inDefault("web"),
    to: { case: "ip", value: "192.0.2.1" },
    port: "443",
  });
  expect(out.allowed).toBe(true);
});

test("rejects invalid requests with a message", async () => {
  const to = { case: "pod", value: inDefault("web") } as const;
  const { cluster } = services;
  const cases: [() => Promise<unknown>, Code, string][] = [
    [
      () => cluster.explainScheduling({ namespace: "default", pod: "none" }),
      Code.NotFound,
      'pods "none" not found',
    ],
    [
      () => cluster.explainScheduling({ pod: "web" }),
      Code.InvalidArgument,
      "the namespace of the pod is missing",
    ],
    [
      () => cluster.explainReachability({ from: inDefault("client"), port: "1" }),
      Code.InvalidArgument,
      "a destination is required",
    ],
    [
      () => cluster.explainReachability({ from: inDefault("client"), to }),
      Code.InvalidArgument,
      "the port is missing",
    ],
    [
      () => cluster.explainReachability({ from: inDefault("client"), to, port: "ssh" }),
      Code.InvalidArgument,
      '"ssh" is not a port number',
    ],
    [
      () =>
        cluster.explainReachability({ from: inDefault("client"), to, port: "1", protocol: "ICMP" }),
      Code.InvalidArgument,
      'unknown protocol "ICMP"',
    ],
    [
      () => cluster.explainReachability({ from: inDefault("none"), to, port: "1" }),
      Code.NotFound,
      "pod none not found in namespace default",
    ],
  ];
  for (const [call, code, message] of cases)
    expect(await refused(call())).toEqual([code, expect.stringContaining(message)]);
});

test("requires permission to read the underlying objects", async () => {
  await s.call("POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles", {
    metadata: { name: "reader" },
    rules: [{ apiGroups: [""], resources: ["pods"], verbs: ["get", "list"] }],
  });
  await s.call("POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", {
    metadata: { name: "bob" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "reader" },
    subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: "bob" }],
  });
  using bob = await connectServices({ kubeconfig: await s.kubeconfigFor("bob") });
  const to = { case: "pod", value: inDefault("web") } as const;
  for (const call of [
    () => bob.cluster.topology({}),
    () => bob.cluster.explainScheduling({ namespace: "default", pod: "web" }),
    () => bob.cluster.explainReachability({ from: inDefault("client"), to, port: "80" }),
  ])
    expect(await refused(call())).toEqual([
      Code.PermissionDenied,
      expect.stringContaining('User "bob" cannot list'),
    ]);
});

test("reports the topology", async () => {
  const { nodes, pending } = await services.cluster.topology({});
  expect(nodes.map(({ name, ready, network }) => [name, ready, network])).toEqual([
    ["large", true, "unknown"],
    ["small", true, "unknown"],
  ]);
  expect(pending.map(({ name, ips }) => [name, ips])).toEqual([
    ["client", ["10.0.0.1"]],
    ["web", ["10.0.0.2"]],
  ]);
});

test("reports etcd status and samples to users who may read metrics", async () => {
  const store = await services.cluster.store({});
  expect(store.readLatency).toBeGreaterThan(0);
  expect(store.errors).toEqual([]);
  expect((await services.cluster.history({})).samples).toEqual([]);
  using bob = await connectServices({ kubeconfig: await s.kubeconfigFor("bob") });
  for (const call of [() => bob.cluster.store({}), () => bob.cluster.history({})])
    expect(await refused(call())).toEqual([
      Code.PermissionDenied,
      expect.stringContaining('User "bob" cannot get path "/metrics"'),
    ]);
});

test("reads a node's overlay and its BGP sessions where flannel and Calico write them", () => {
  const node = (name: string, annotations: Record<string, string>) => ({
    metadata: { name, annotations },
    spec: { podCIDRs: ["10.244.1.0/24"] },
    status: { conditions: [{ type: "NetworkUnavailable", status: "False" as const }] },
  });
  const peer = { peerIP: "192.0.2.9", type: "NodeMesh", since: "10:00" };
  const status = (lastUpdated: string, state: string) => ({
    metadata: { name: lastUpdated },
    spec: { node: "c" },
    status: { lastUpdated, bgp: { peersV4: [{ ...peer, state }], peersV6: null } },
  });
  const flannel = (type: string) => ({
    "flannel.alpha.coreos.com/backend-type": type,
    "flannel.alpha.coreos.com/public-ip": "192.0.2.1",
  });
  const of = (pools: { vxlanMode?: string; ipipMode?: string }[]) =>
    topologyOf({
      nodes: [
        node("a", flannel("vxlan")),
        node("b", flannel("host-gw")),
        node("c", { "projectcalico.org/IPv4Address": "192.0.2.3/24" }),
      ],
      pods: [],
      stored: undefined,
      nodeStatuses: [
        status("2026-01-01T00:00:00Z", "Idle"),
        status("2026-01-01T00:01:00Z", "Established"),
      ],
      pools: pools.map((spec) => ({ metadata: { name: "p" }, spec })),
    }).nodes!;
  expect(of([]).map(({ network, tunnelAddress }) => [network, tunnelAddress])).toEqual([
    ["flannel vxlan", "192.0.2.1"],
    ["flannel host-gw", ""],
    ["calico bgp", ""],
  ]);
  expect(of([{ vxlanMode: "Always" }])[2]).toMatchObject({
    network: "calico vxlan",
    tunnelAddress: "192.0.2.3",
  });
  expect(of([{ vxlanMode: "Never", ipipMode: "CrossSubnet" }])[2]).toMatchObject({
    network: "calico ipip",
  });
  expect(of([])[2]!.peers).toEqual([
    { ip: "192.0.2.9", type: "NodeMesh", state: "Established", since: "10:00" },
  ]);
});

test("names the network of Flannel and Calico on etcd, and the default one", async () => {
  await using undo = new AsyncDisposableStack();
  const store = undo.adopt(new MemoryStore(), (each) => each.stop()).client();
  const put = (key: string, value: unknown) =>
    store.txn(
      [],
      [{ type: "put", key: Buffer.from(key), value: Buffer.from(JSON.stringify(value)) }],
    );
  const calico = "/calico/resources/v3/projectcalico.org";
  await put("/coreos.com/network/subnets/a", { PublicIP: "192.0.2.1", BackendType: "udp" });
  await put("/coreos.com/network/subnets/b", { PublicIP: "192.0.2.2" });
  await put("/coreos.com/network/subnets/c", null);
  await put(`${calico}/nodes/b`, { spec: { bgp: { ipv4Address: "192.0.2.2/24" } } });
  await put(`${calico}/ippools/p`, { spec: { vxlanMode: "Always" } });
  const nodes = [1, 2, 3].map((n) => ({
    metadata: { name: `n${n}`, labels: { "kubun.dev/machine": n < 3 ? "true" : "" } },
    spec: {},
    status: { addresses: [{ type: "InternalIP", address: `192.0.2.${n}` }] },
  }));
  const networks = (stored?: Awaited<ReturnType<typeof readStoredNetwork>>) =>
    topologyOf({ nodes, pods: [], nodeStatuses: [], pools: [], stored }).nodes!.map(
      ({ network }) => network,
    );
  expect(networks(await readStoredNetwork(store))).toEqual([
    "flannel udp",
    "calico vxlan",
    "unknown",
  ]);
  expect(networks()).toEqual(["vxlan", "vxlan", "routes"]);
});

test("componentstatuses judge a scheduler in another process by its Lease", async () => {
  const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
  const health = async () =>
    (await s.call("GET", "/api/v1/componentstatuses/scheduler")).body.conditions[0].status;
  expect(await health()).toBe("Unknown");
  // Its clock is years behind.
  const spec = {
    holderIdentity: "a_1",
    leaseDurationSeconds: 3600,
    renewTime: "2020-01-01T00:00:00.000000Z",
  };
  await s.call("POST", leases, { metadata: { name: "kube-scheduler" }, spec });
  expect(await health()).toBe("True");
  await s.call(
    "PATCH",
    `${leases}/kube-scheduler`,
    { spec: { holderIdentity: "" } },
    "application/merge-patch+json",
  );
  expect(await health()).toBe("False");
});
