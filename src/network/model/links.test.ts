import { expect, test } from "bun:test";
import type { NetworkState } from "../kernel/links.ts";
import { linkRoles } from "./links.ts";
import { link, networkOf } from "./testing.ts";

const rolesOf = (network: NetworkState, hasUnknownLinks = false) =>
  linkRoles(network, { links: ["kb-1", "c1*"], hasUnknownLinks, podCidrs: ["10.244.0.0/16"] });

test("only bridges of containers and virtual machines have guests, and a LAN's is an uplink", () => {
  const roles = rolesOf(
    networkOf(
      "wlan0",
      link("wlan0"),
      link("lo"),
      link("a b"),
      link("kb-1", "bridge"),
      link("c1234", "veth"),
      link("br0", "bridge", { address: "02:00:00:00:00:02" }),
      link("eth1", undefined, { master: "br0", address: "02:00:00:00:00:01" }),
      link("veth0", "veth", { master: "br0" }),
      link("virbr0", "bridge"),
      link("vnet0", "tun", { master: "virbr0" }),
      link("vnet1", "veth", { master: "virbr0" }),
      link("empty0", "bridge"),
      link("docker0", "bridge"),
      link("veth1", "veth", { master: "docker0" }),
      link("c0badcafe123456", "veth"),
      link("flannel.1", "vxlan", { cidr: "10.244.0.0/32" }),
      link("eth2", undefined, { master: "wg0" }),
      link("wg0", "wireguard", { cidr: "10.9.0.2/32" }),
    ),
  );
  expect(roles).toEqual({
    plugin: [],
    pods: ["c0badcafe123456", "flannel.1", "docker0"],
    containers: ["docker0", "c0badcafe*"],
    guests: ["docker0", "empty0", "virbr0"],
    uplinks: ["br0", "eth2", "wg0", "wlan0"],
    uplinkAddresses: ["10.9.0.2"],
    bridges: [
      { name: "empty0", macs: [] },
      { name: "virbr0", macs: [] },
      { name: "br0", macs: ["02:00:00:00:00:01", "02:00:00:00:00:02"] },
    ],
  });
});

test("in a container, a veth and its bridge lead to other machines", () => {
  const network = networkOf(
    "br0",
    link("br0", "bridge"),
    link("eth0", "veth", { master: "br0" }),
    link("eth1", "veth", { cidr: "192.0.2.2/24" }),
    link("vxlan6", "vxlan", { cidr: "fd00::1/128" }),
  );
  expect(rolesOf(network).uplinks).toEqual(["br0", "eth1"]);
});

test("a veth without an address is an uplink if it carries a macvlan", () => {
  const network = networkOf(
    "mv0",
    { ...link("mv0", "macvlan"), link: "eth0" },
    link("eth0", "veth"),
    { ...link("cilium_host", "veth"), link: "cilium_net" },
    link("cilium_net", "veth"),
  );
  expect(rolesOf(network).uplinks).toEqual(["eth0", "mv0"]);
});

test("each next hop of a default route is an uplink, and no other route makes one", () => {
  const network = networkOf("", link("eth0", "veth"), link("eth1", "veth"));
  const [route] = network.routes;
  const routes = [
    { ...route!, nexthops: [{ dev: "eth0" }] },
    { ...route!, dst: "172.17.0.0/16", dev: "eth1" },
  ];
  expect(rolesOf({ ...network, routes }).uplinks).toEqual(["eth0"]);
});

test("a virtual link with an address of the pod CIDR is the gateway of the user's plugin", () => {
  const network = networkOf(
    "eth0",
    link("gw0", "openvswitch", { cidr: "10.244.5.1/24" }),
    link("eth1", undefined, { cidr: "10.244.6.1/24" }),
  );
  expect(rolesOf(network, true)).toMatchObject({ plugin: ["gw0"], uplinks: ["eth1"] });
  expect(rolesOf(network)).toMatchObject({ plugin: [], uplinks: ["eth1", "gw0"] });
});

test("only the cluster's own names are its links, and a prefix only if it ends in *", () => {
  const names = ["kb-1", "kb-10", "kb-", "c1", "c12", "c2"];
  expect(rolesOf(networkOf("", ...names.map((name) => link(name)))).uplinks).toEqual([
    "c2",
    "kb-",
    "kb-10",
  ]);
});

test("a link-local address does not make a pod's veth an uplink", () => {
  const addr_info = [{ family: "inet6", local: "fe80::1", prefixlen: 64, scope: "link" }];
  expect(rolesOf(networkOf("", { ...link("veth0", "veth"), addr_info }))).toMatchObject({
    pods: ["veth0"],
    uplinks: [],
  });
});

test("one address in one of the pod CIDRs makes a plugin's gateway", () => {
  const addr_info = ["192.168.9.1/24", "10.244.5.1/24"].flatMap(
    (cidr) => link("", "", { cidr }).addr_info,
  );
  const network = networkOf(
    "",
    { ...link("gw0", "veth"), addr_info },
    link("lab0", "veth", { cidr: "192.168.8.1/24" }),
    link("veth0", "veth"),
  );
  const podCidrs = ["fd00::/64", "10.244.0.0/16"];
  expect(linkRoles(network, { links: [], hasUnknownLinks: true, podCidrs })).toMatchObject({
    plugin: ["gw0"],
    uplinks: ["lab0"],
    pods: ["veth0"],
  });
});

test("the roles do not depend on the order in which the kernel lists the links", () => {
  const links = ["eth2", "eth0", "eth3", "eth1"].map((name) => link(name));
  for (const listed of [links, links.toReversed()])
    expect(rolesOf(networkOf("", ...listed)).uplinks).toEqual(["eth0", "eth1", "eth2", "eth3"]);
});
