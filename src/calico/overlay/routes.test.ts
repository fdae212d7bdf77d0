import { expect, test } from "bun:test";
import { formatNetwork, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import type { Encapsulation, IpamBlock } from "../ipam/model/resources.ts";
import { natBase } from "./nat.ts";
import { nodeNetworksOf } from "./overlay.ts";
import { type OverlayHost, overlayRoutes } from "./routes.ts";

const host = (n: number, address: string, hasVtep = true): OverlayHost => ({
  name: `n${n}`,
  address: parseAddress(address)!,
  ...(hasVtep
    ? { vtep: { address: parseAddress(`10.1.${n}.0`)!, mac: `66:00:00:00:00:0${n}` } }
    : {}),
});
const hosts = [host(1, "192.0.2.1"), host(2, "192.0.2.2"), host(3, "198.51.100.3")];
const nodeNetworks = [1, 2, 3].map((n) => ({
  network: parseNetwork(`10.1.${n}.0/26`),
  host: `n${n}`,
}));

/** Returns the overlay's routes as lines such as "10.1.2.0/26 via 192.0.2.2 dev eth0". */
const routes = (
  modes: { vxlan?: Encapsulation; ipip?: Encapsulation },
  overrides: Partial<Parameters<typeof overlayRoutes>[0]> = {},
) =>
  overlayRoutes({
    family: "IPv4",
    self: { name: "n1", subnet: parseNetwork("192.0.2.1/24") },
    hosts,
    nodeNetworks,
    pools: [{ network: parseNetwork("10.1.0.0/16"), vxlan: "Never", ipip: "Never", ...modes }],
    links: { uplink: "eth0", vxlan: "vxlan.calico", ipip: "tunl0" },
    ...overrides,
  });
const text = ({ routes }: ReturnType<typeof overlayRoutes>) =>
  routes.map(
    ({ subnet, via, dev, onlink }) =>
      `${formatNetwork(subnet)} via ${via} dev ${dev}${onlink ? " onlink" : ""}`,
  );

test("encapsulation follows the pool's mode: Always, CrossSubnet or Never", () => {
  const near = "10.1.2.0/26 via 192.0.2.2 dev eth0";
  const far = "10.1.3.0/26 via 10.1.3.0 dev vxlan.calico onlink";
  expect(text(routes({ vxlan: "Always" }))).toEqual([
    "10.1.2.0/26 via 10.1.2.0 dev vxlan.calico onlink",
    far,
  ]);
  expect(text(routes({ vxlan: "CrossSubnet" }))).toEqual([near, far]);
  expect(text(routes({ ipip: "CrossSubnet" }))).toEqual([
    near,
    "10.1.3.0/26 via 198.51.100.3 dev tunl0 onlink",
  ]);
  // BGP programs these routes.
  expect(text(routes({}))).toEqual([]);
});

test("VTEPs are listed, and a node without one is reported", () => {
  const found = routes({ vxlan: "CrossSubnet" });
  expect(found.vteps).toEqual([
    { gateway: "10.1.3.0", mac: "66:00:00:00:00:03", host: "198.51.100.3" },
  ]);
  const without = routes(
    { vxlan: "Always" },
    { hosts: [...hosts.slice(0, 2), host(3, "198.51.100.3", false)] },
  );
  expect(without.problems).toEqual([
    "no route to 10.1.3.0/26: node n3 has not published its VXLAN tunnel address",
  ]);
});

test("an address that a node has borrowed leads to that node", () => {
  const spec = {
    cidr: "10.1.2.0/30",
    affinity: "host:n2",
    strictAffinity: false,
    allocations: [0, 1, null, null],
    unallocated: [2, 3],
    attributes: [
      { handle_id: "a", secondary: { node: "n2" } },
      { handle_id: "b", secondary: { node: "n3" } },
    ],
  };
  const found = nodeNetworksOf([{ metadata: {}, spec } as IpamBlock]);
  expect(found.map(({ network, host }) => `${formatNetwork(network)} ${host}`)).toEqual([
    "10.1.2.0/30 n2",
    "10.1.2.1/32 n3",
  ]);
});

test("natOutgoing masquerades external traffic, but not traffic between pods", () => {
  const pool = (cidr: string, natOutgoing: boolean) => ({
    network: parseNetwork(cidr),
    natOutgoing,
  });
  const pools = [pool("10.1.0.0/16", true), pool("10.2.0.0/16", false), pool("fd00::/64", false)];
  const base = natBase({ family: "IPv4", pools });
  expect(base?.sets?.inside).toContain("elements = { 10.1.0.0/16, 10.2.0.0/16 }");
  expect(base?.chains[0]?.rules).toEqual([
    "ip saddr { 10.1.0.0/16 } ip daddr != @inside masquerade fully-random",
  ]);
  expect(natBase({ family: "IPv6", pools })).toBeUndefined();
  const ranged = natBase({ family: "IPv4", pools, portRange: "32768:65535", address: "192.0.2.9" });
  expect(ranged?.chains[0]?.rules.map((rule) => rule.split("@inside ")[1])).toEqual([
    "meta l4proto { tcp, udp } snat to 192.0.2.9:32768-65535 fully-random",
    "snat to 192.0.2.9 fully-random",
  ]);
});
