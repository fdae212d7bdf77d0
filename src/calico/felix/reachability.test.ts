import { expect, spyOn, test } from "bun:test";
import { FIREWALL_ANNOTATION, NODE_PORTS_ANNOTATION } from "../../api/rules/node-firewall.ts";
import { forbidden } from "../../api/status.ts";
import {
  cronJobs,
  deployments,
  endpointSlices,
  networkPolicies,
  nodes,
  pods,
  services,
} from "../../client/resources.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { etcdLeaseHolder } from "../kube-controllers/etcd-lease.ts";
import { removeConditionOfEtcd } from "../node/condition.ts";
import { blockedPorts, reachability } from "./reachability.ts";

const namespace = "kube-system";

/** Asks whether a client reaches an address of the Service kube-dns, which has one endpoint. */
async function isAllowed(
  to: string,
  endpoint: string,
  policy: object,
  externalTrafficPolicy = "Cluster",
): Promise<boolean> {
  const api = new MemoryApi();
  for (const [name, n] of [
    ["client", 1],
    ["server", 2],
  ] as const)
    await api.create(
      { ...pods, namespace },
      {
        metadata: { name, labels: { app: name } },
        spec: { nodeName: `n${n}`, containers: [] },
        status: { phase: "Running", podIP: `10.0.0.${n}`, hostIPs: [{ ip: `192.0.2.${n}` }] },
      },
    );
  await api.create(
    { ...services, namespace },
    {
      metadata: { name: "kube-dns", labels: { app: "dns" } },
      spec: { clusterIPs: ["10.96.0.10"], ports: [{ port: 53 }], externalTrafficPolicy },
      status: { loadBalancer: { ingress: [{ ip: "203.0.113.1" }] } },
    },
  );
  await api.create(
    { ...endpointSlices, namespace },
    {
      metadata: { name: "kube-dns", labels: { "kubernetes.io/service-name": "kube-dns" } },
      addressType: "IPv4",
      ports: [{ port: 5353 }],
      endpoints: [{ addresses: [endpoint] }],
    },
  );
  await api.create({ ...networkPolicies, namespace }, { metadata: { name: "p" }, spec: policy });
  const from = { namespace, name: "client" };
  return (await reachability(api, { from, to, protocol: "TCP", port: "53" })).allowed;
}

const peers = (app: string) => [{ podSelector: { matchLabels: { app } } }];

test("cluster DNS on a node matches a rule for its pods", async () => {
  const to = (app: string) => ({
    policyTypes: ["Egress"],
    egress: [{ to: peers(app), ports: [{ port: 53 }] }],
  });
  expect(await isAllowed("10.96.0.10", "192.0.2.2", to("dns"))).toBe(true);
  expect(await isAllowed("10.96.0.10", "192.0.2.2", to("other"))).toBe(false);
});

test("behind a load balancer IP, a pod sees the client's node unless the traffic policy is Local", async () => {
  const client = { policyTypes: ["Ingress"], ingress: [{ from: peers("client") }] };
  const node = { ...client, ingress: [{ from: [{ ipBlock: { cidr: "192.0.2.1/32" } }] }] };
  expect(await isAllowed("203.0.113.1", "10.0.0.2", client)).toBe(false);
  expect(await isAllowed("203.0.113.1", "10.0.0.2", node)).toBe(true);
  expect(await isAllowed("203.0.113.1", "10.0.0.2", client, "Local")).toBe(true);
  expect(await isAllowed("203.0.113.1", "10.0.0.2", node, "Local")).toBe(false);
});

/** The client is on n1. The server is on n2, behind the node port 30080 and the host port 8080. */
async function clusterWith(ingress: object[], externalTrafficPolicy = "Cluster") {
  const api = new MemoryApi();
  for (const n of [1, 2, 3]) {
    const status = { addresses: [{ type: "InternalIP", address: `192.0.2.${n}` }] };
    await api.create(nodes, { metadata: { name: `n${n}` }, status });
  }
  for (const [name, n, ports] of [
    ["client", 1, []],
    ["server", 2, [{ containerPort: 80, hostPort: 8080 }]],
  ] as const)
    await api.create(
      { ...pods, namespace },
      {
        metadata: { name, labels: { app: name } },
        spec: { nodeName: `n${n}`, containers: [{ name, ports }] },
        status: { phase: "Running", podIP: `10.0.0.${n}`, hostIPs: [{ ip: `192.0.2.${n}` }] },
      },
    );
  await api.create(
    { ...services, namespace },
    {
      metadata: { name: "s" },
      spec: { ports: [{ port: 80, nodePort: 30_080 }], externalTrafficPolicy },
    },
  );
  await api.create(
    { ...endpointSlices, namespace },
    {
      metadata: { name: "s", labels: { "kubernetes.io/service-name": "s" } },
      addressType: "IPv4",
      ports: [{ port: 80 }],
      endpoints: [{ addresses: ["10.0.0.2"], nodeName: "n2", targetRef: { name: "server" } }],
    },
  );
  const spec = {
    podSelector: { matchLabels: { app: "server" } },
    policyTypes: ["Ingress"],
    ingress,
  };
  await api.create({ ...networkPolicies, namespace }, { metadata: { name: "p" }, spec });
  const ask = async (to: string, port = "30080"): Promise<boolean | string> => {
    const from = { namespace, name: "client" };
    const { allowed, unknown } = await reachability(api, { from, to, protocol: "TCP", port });
    return unknown ?? allowed;
  };
  return { api, ask };
}

const fromNode = (n: number) => ({ from: [{ ipBlock: { cidr: `192.0.2.${n}/32` } }] });

test("a node port leads to the Service's pods, which see the node that was dialed", async () => {
  const { ask } = await clusterWith([fromNode(3)]);
  expect(await Promise.all([1, 2, 3].map((n) => ask(`192.0.2.${n}`)))).toEqual([
    false,
    false,
    true,
  ]);
  expect(await (await clusterWith([fromNode(1)])).ask("192.0.2.1")).toBe(true);
  // That port of an address that is no node's is outside the cluster.
  expect(await ask("203.0.113.9")).toBe(true);
});

test("there is no verdict for a node port at an address of this machine that no Node lists", async () => {
  const { api } = await clusterWith([fromNode(3)]);
  const ask = (to: string, port: string) =>
    reachability(api, { from: { namespace, name: "client" }, to, protocol: "TCP", port }, true);
  expect((await ask("203.0.113.9", "30080")).unknown).toMatch(/no Node lists this address/);
  expect((await ask("203.0.113.9", "443")).allowed).toBe(true);
  expect((await ask("192.0.2.3", "30080")).allowed).toBe(true);
});

test("a node port is a dead end at an address that the node's nodeport-addresses exclude", async () => {
  const { api, ask } = await clusterWith([{}]);
  const limit = (name: string, cidrs: string) =>
    api.patch({ ...nodes, name }, "merge", {
      metadata: { annotations: { [NODE_PORTS_ANNOTATION]: cidrs } },
    });
  await limit("n1", "198.51.100.0/24,::/0");
  await limit("n3", "nonsense,192.0.2.0/24");
  expect([await ask("192.0.2.1"), await ask("192.0.2.3")]).toEqual([false, true]);
});

test.each([
  ["192.0.2.0/24", "203.0.113.1", false],
  ["192.0.2.0/24", "203.0.113.2", true],
  ["10.0.0.0/8", "203.0.113.1", true],
  ["2001:db8::/32", "203.0.113.1", true],
])("source ranges apply to a pod at the load balancer IP: %s, %s", async (range, to, isAllowed) => {
  const { api, ask } = await clusterWith([{}]);
  await api.patch({ ...services, namespace, name: "s" }, "merge", {
    spec: { loadBalancerSourceRanges: [range], externalIPs: ["203.0.113.2"] },
    status: { loadBalancer: { ingress: [{ ip: "203.0.113.1" }] } },
  });
  expect(await ask(to, "80")).toBe(isAllowed);
});

test.each([
  ["127.0.0.1", "the pod's own loopback"],
  ["203.0.113.9", "firewalls on the way are not checked"],
])("the verdict for %s says what it does not cover", async (to, note) => {
  const { api } = await clusterWith([]);
  const from = { namespace, name: "client" };
  expect((await reachability(api, { from, to, protocol: "TCP", port: "1" })).ingress).toContain(
    note,
  );
});

/** Adds a pod on the network of a node. */
const addHostPod = (api: MemoryApi, name: string, n: number) =>
  api.create(
    { ...pods, namespace },
    {
      metadata: { name },
      spec: { nodeName: `n${n}`, hostNetwork: true, containers: [] },
      status: { phase: "Running", podIP: `192.0.2.${n}`, hostIP: `192.0.2.${n}` },
    },
  );

/** @param to an address or the name of a pod */
function reach(api: MemoryApi, from: string, to: string, port: number, isOwnAddress = false) {
  const target = /^\d/.test(to) ? to : { namespace, name: to };
  const connection = { from: { namespace, name: from }, to: target, port: String(port) };
  return reachability(api, { ...connection, protocol: "TCP" }, isOwnAddress);
}

const denyEgress = (api: MemoryApi) =>
  api.create(
    { ...networkPolicies, namespace },
    { metadata: { name: "egress" }, spec: { podSelector: {}, policyTypes: ["Egress"] } },
  );

test("no other verdict has such a note", async () => {
  const { api } = await clusterWith([{}]);
  await addHostPod(api, "agent", 1);
  await api.patch({ ...services, namespace, name: "s" }, "merge", {
    spec: { clusterIPs: ["10.96.0.9"] },
  });
  const results = [
    await reach(api, "agent", "127.0.0.1", 1),
    await reach(api, "client", "192.0.2.3", 1),
    await reach(api, "client", "203.0.113.9", 1, true),
    await reach(api, "client", "10.0.0.2", 80),
    await reach(api, "client", "10.96.0.9", 80),
  ];
  await denyEgress(api);
  results.push(await reach(api, "client", "203.0.113.9", 1));
  expect(results.map(({ allowed }) => allowed)).toEqual([true, true, true, true, true, false]);
  for (const { ingress } of results) expect(ingress).not.toContain(";");
});

/** The firewalls of n1 and n3 drop all but port 10250, and each has a pod on its network. */
async function clusterWithFirewalls(): Promise<MemoryApi> {
  const { api } = await clusterWith([{}]);
  for (const n of [1, 3]) {
    const firewall = { chain: "ip filter INPUT", addresses: [`192.0.2.${n}`], open: ["10250/tcp"] };
    await api.patch({ ...nodes, name: `n${n}` }, "merge", {
      metadata: { annotations: { [FIREWALL_ANNOTATION]: JSON.stringify(firewall) } },
    });
    await addHostPod(api, `agent${n}`, n);
  }
  return api;
}

test.each([
  ["client", "192.0.2.3", 22, "n3"],
  ["client", "192.0.2.1", 22, "n1"],
  ["client", "agent3", 22, "n3"],
  ["agent1", "192.0.2.3", 22, "n3"],
  ["agent1", "192.0.2.1", 22, ""],
  ["client", "192.0.2.3", 10_250, ""],
  ["client", "192.0.2.3", 30_080, ""],
  ["client", "192.0.2.2", 22, ""],
  ["client", "server", 80, ""],
])(
  "from %s to %s port %d, the verdict is left to the firewall of %p",
  async (from, to, port, node) => {
    const { allowed, unknown = "" } = await reach(await clusterWithFirewalls(), from, to, port);
    expect(allowed).toBe(node === "");
    expect(/^the firewall of node (\w+)/.exec(unknown)?.[1] ?? "").toBe(node);
  },
);

test("a policy's denial holds whatever the firewall does", async () => {
  const api = await clusterWithFirewalls();
  await denyEgress(api);
  const { allowed, unknown } = await reach(api, "client", "192.0.2.3", 22);
  expect([allowed, unknown]).toEqual([false, undefined]);
});

test("a node port that leads to another port of the same machine passes its firewall", async () => {
  const api = await clusterWithFirewalls();
  await api.patch({ ...endpointSlices, namespace, name: "s" }, "merge", {
    endpoints: [{ addresses: ["192.0.2.3"] }],
  });
  expect((await reach(api, "client", "192.0.2.3", 30_080)).allowed).toBe(true);
});

test("source ranges close only the load balancer IP, and do not judge the machine's own network", async () => {
  const { api } = await clusterWith([{}]);
  await addHostPod(api, "agent", 1);
  await api.patch({ ...services, namespace, name: "s" }, "merge", {
    spec: { loadBalancerSourceRanges: ["198.51.100.0/24"] },
    status: { loadBalancer: { ingress: [{ ip: "203.0.113.1" }, { ip: "192.0.2.3" }] } },
  });
  await api.patch({ ...pods, namespace, name: "client", subresource: "status" }, "merge", {
    status: { podIPs: [{ ip: "fd00::1" }, { ip: "10.0.0.1" }] },
  });
  expect(await reach(api, "client", "203.0.113.1", 80)).toMatchObject({
    allowed: false,
    ingress: "the loadBalancerSourceRanges of Service kube-system/s exclude 10.0.0.1",
  });
  expect((await reach(api, "client", "192.0.2.3", 30_080)).allowed).toBe(true);
  expect((await reach(api, "agent", "203.0.113.1", 80)).allowed).toBe(true);
});

test("nodeport-addresses limit a node port that equals the Service's port, and no other port", async () => {
  const { api } = await clusterWith([{}]);
  await api.patch({ ...services, namespace, name: "s" }, "merge", {
    spec: { ports: [{ port: 30_080, nodePort: 30_080 }] },
  });
  for (const [name, cidrs] of [
    ["n2", "198.51.100.0/24"],
    ["n3", "198.51.100.0/24,192.0.2.3/32"],
  ] as const)
    await api.patch({ ...nodes, name }, "merge", {
      metadata: { annotations: { [NODE_PORTS_ANNOTATION]: cidrs } },
    });
  expect((await reach(api, "client", "192.0.2.2", 30_080)).ingress).toStartWith(
    "node n2 serves node ports only on its addresses in 198.51.100.0/24",
  );
  expect((await reach(api, "client", "192.0.2.3", 30_080)).allowed).toBe(true);
  expect((await reach(api, "client", "192.0.2.2", 8080)).allowed).toBe(true);
});

test("an endpoint's port that is out of range leads nowhere", async () => {
  const { api, ask } = await clusterWith([{}]);
  await api.patch({ ...endpointSlices, namespace, name: "s" }, "merge", {
    ports: [{ port: 80_800 }],
  });
  expect(await ask("192.0.2.3")).toBe(false);
});

const template = { metadata: { labels: { app: "backup" } }, spec: { containers: [] } };

test.each([
  ["Deployment", deployments, { template }],
  ["CronJob", cronJobs, { jobTemplate: { spec: { template } } }],
])(
  "a port is not blocked if it is open to a %s without pods, which the user may list",
  async (_, of, spec) => {
    const { api } = await clusterWith([{ from: peers("backup") }]);
    const blocked = async () => (await blockedPorts(api, namespace)).map(({ service }) => service);
    expect(await blocked()).toEqual(["s"]);
    await api.create({ ...of, namespace }, { metadata: { name: "backup" }, spec });
    expect(await blocked()).toEqual([]);
    let failure: Error = forbidden(of, "", "no role");
    const list = api.list.bind(api);
    using _list = spyOn(api, "list").mockImplementation((target, options) =>
      target.resource === of.resource ? Promise.reject(failure) : list(target, options),
    );
    expect(await blocked()).toEqual(["s"]);
    failure = new Error("connection lost");
    await expect(blocked()).rejects.toThrow("connection lost");
  },
);

test("a Local node port of the client's own node keeps the client's address", async () => {
  const policy = [{ from: peers("client") }];
  expect(await (await clusterWith(policy, "Local")).ask("192.0.2.1")).toBe(true);
  expect(await (await clusterWith(policy)).ask("192.0.2.1")).toBe(false);
});

test("at a node port or host port of the server's node, the source may be the client or its node", async () => {
  for (const port of ["30080", "8080"]) {
    const ask = async (...ingress: object[]) => (await clusterWith(ingress)).ask("192.0.2.2", port);
    expect(await ask()).toBe(false);
    expect(await ask({ from: peers("client") })).toMatch(/only one of 10.0.0.1 and 192.0.2.1/);
    expect(await ask({ from: peers("client") }, fromNode(1))).toBe(true);
  }
});

test("there is no verdict if Calico keeps its policies in etcd", async () => {
  const { api, ask } = await clusterWith([{}]);
  const status = {
    conditions: [{ type: "NetworkUnavailable", status: "False", reason: "CalicoIsUp" }],
  };
  const annotations = { "projectcalico.org/IPv4Address": "192.0.2.4/24" };
  await api.create(nodes, { metadata: { name: "on-kubernetes", annotations }, status });
  expect(await ask("10.0.0.2", "80")).toBe(true);
  await api.create(nodes, { metadata: { name: "on-etcd" }, status });
  expect(await ask("10.0.0.2", "80")).toMatch(/in etcd.*Node on-etcd/);
  await removeConditionOfEtcd(api, "on-etcd");
  expect(await ask("10.0.0.2", "80")).toBe(true);
  const controllers = etcdLeaseHolder(api);
  await controllers.start();
  expect(await ask("10.0.0.2", "80")).toMatch(/in etcd.*Lease kube-system/);
  await controllers.stop();
  expect(await ask("10.0.0.2", "80")).toBe(true);
});

test("there is no verdict if policies of another kind may apply", async () => {
  const { api, ask } = await clusterWith([{}]);
  const endpoints = { group: "projectcalico.org", version: "v3", resource: "hostendpoints" };
  await api.create(endpoints, { metadata: { name: "h" } });
  expect(await ask("10.0.0.2", "80")).toBe(true);
  expect(await ask("192.0.2.3", "22")).toMatch(/hostendpoints/);
  const cilium = {
    group: "cilium.io",
    version: "v2",
    resource: "ciliumclusterwidenetworkpolicies",
  };
  await api.create(cilium, { metadata: { name: "c" } });
  expect(await ask("10.0.0.2", "80")).toMatch(/cilium.io/);
});

test.each([
  ["80", [], "Service kube-system/typo has no ready endpoints"],
  ["81", [], "Service kube-system/typo has no TCP port 81"],
  [
    "80",
    [{ addresses: ["10.0.0.2"] }],
    `Service kube-system/typo has no ready endpoints; no ready pod has a port named "htp": check the Service's targetPort`,
  ],
])("a cluster IP that leads nowhere is not reached (%#)", async (port, endpoints, ingress) => {
  const { api } = await clusterWith([]);
  const spec = { clusterIPs: ["10.96.0.9"], ports: [{ port: 80, targetPort: "htp" }] };
  await api.create({ ...services, namespace }, { metadata: { name: "typo" }, spec });
  const metadata = { name: "typo", labels: { "kubernetes.io/service-name": "typo" } };
  await api.create({ ...endpointSlices, namespace }, { metadata, addressType: "IPv4", endpoints });
  const from = { namespace, name: "client" };
  expect(await reachability(api, { from, to: "10.96.0.9", protocol: "TCP", port })).toEqual({
    allowed: false,
    egress: "no policy selects it",
    ingress,
  });
});
