import { expect, test } from "bun:test";
import { type ServicePort, servicePorts } from "./service-ports.ts";
import { service, slice } from "./testing.ts";
import { type NodeNetwork, nodePortAddresses, planService } from "./userspace-frontends.ts";

const OWN = "192.0.2.1";
const OTHER = "192.0.2.2";
const network: NodeNetwork = {
  family: "IPv4",
  podCidrs: ["10.244.0.0/16"],
  hostCidrs: [],
  serviceCidrs: ["10.96.0.0/16"],
  localNetworks: ["127.0.0.0/8", `${OWN}/32`],
  nodePortAddresses: [OWN],
  netns: "virtual",
};
const [web] = servicePorts(
  service("web", { clusterIP: "10.96.0.1", ports: [{ port: 80 }] }),
  [slice("web", [{ ip: "10.244.0.1" }, { ip: "10.244.1.1", node: "n2" }], [{ port: 80 }])],
  { node: "n1" },
  "IPv4",
);
const plan = (changes: Partial<ServicePort>) => planService([{ ...web!, ...changes }], network);

test("the relay takes a whole address only if it is the Service's own", () => {
  expect(plan({ externalIPs: [OWN, OTHER, "10.96.0.2"] })).toMatchObject({
    addresses: ["10.96.0.1", "10.96.0.2"],
    ports: [{ ip: OTHER, port: 80 }],
    frontends: ["virtual", undefined, "virtual", "virtual"].map((netns) => ({
      netns,
      affinity: undefined,
      pools: [{}],
    })),
  });
  expect(plan({ clusterIPs: [OWN] }).addresses).toEqual([]);
});

test("SCTP and a port without endpoints get no socket", () => {
  expect(plan({ protocol: "sctp" }).frontends).toEqual([]);
  expect(plan({ cluster: [] }).frontends).toEqual([]);
});

test("the relay leaves a port to a host-network endpoint that serves it", () => {
  const sockets = (port: number) =>
    plan({ externalIPs: [OWN], cluster: [{ ip: OWN, port, local: true }] }).frontends.length;
  expect([sockets(80), sockets(81)]).toEqual([1, 2]);
});

test("source ranges apply only to load balancer IPs", () => {
  const allowed = (loadBalancerSourceRanges: string[]) =>
    plan({
      clusterIPs: [],
      externalIPs: [OWN],
      loadBalancerVIPs: [OTHER],
      loadBalancerSourceRanges,
    }).frontends.map((f) => f.allowedClients);
  expect(allowed(["10.0.0.0/8", OTHER])).toEqual([undefined, ["10.0.0.0/8", `${OTHER}/32`]]);
  expect(allowed([])).toEqual([undefined, undefined]);
});

test("externalTrafficPolicy Local restricts only clients outside the cluster", () => {
  const [, nodePort] = plan({ nodePort: 30080, externalPolicyLocal: true, affinity: 5 }).frontends;
  expect(nodePort).toMatchObject({ ip: OWN, port: 30080, affinity: { seconds: 5 } });
  expect(nodePort!.pools.map(({ backends }) => backends.length)).toEqual([2, 1, 2, 1]);
});

test.each([
  ["0.0.0.0/0", true, "0.0.0.0"],
  ["0.0.0.0/0", false, OWN],
  ["127.0.0.0/8", true, "127.0.0.1"],
  ["192.0.2.0/24", true, OWN],
])("node ports for %s, with loopback %p, listen on %s", (cidr, servesLoopback, address) => {
  expect(nodePortAddresses("IPv4", [cidr], network.localNetworks, servesLoopback)).toEqual([
    address,
  ]);
});
