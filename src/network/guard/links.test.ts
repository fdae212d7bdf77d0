import { expect, test } from "bun:test";
import type { ListedLink, NetworkState } from "../kernel/links.ts";
import { linkRoles } from "./links.ts";

function link(
  ifname: string,
  kind?: string,
  more: { master?: string; cidr?: string } = {},
): ListedLink {
  const [local, prefix] = more.cidr?.split("/") ?? [];
  return {
    ifname,
    flags: [],
    ...(kind && { linkinfo: { info_kind: kind } }),
    ...(more.master && { master: more.master }),
    addr_info: local ? [{ family: "inet", local, prefixlen: Number(prefix), scope: "global" }] : [],
  };
}

const rolesOf = (gatewayLink: string, ...links: ListedLink[]) =>
  linkRoles({
    links: new Map(links.map((each) => [each.ifname, each])),
    routes: [{ dst: "default", dev: gatewayLink }],
    rules: [],
  } as unknown as NetworkState);

test("only bridges of containers are local, and neither a LAN's nor that of virtual machines", () => {
  const { local, uplinks } = rolesOf(
    "wlan0",
    link("wlan0"),
    link("br0", "bridge"),
    link("eth1", undefined, { master: "br0" }),
    link("virbr0", "bridge"),
    link("vnet0", "tun", { master: "virbr0" }),
    link("docker0", "bridge"),
    link("veth1", "veth", { master: "docker0" }),
    link("c0badcafe123456", "veth"),
    link("cali123", "veth"),
    link("flannel.1", "vxlan", { cidr: "10.244.0.0/32" }),
    link("wg0", "wireguard", { cidr: "10.9.0.2/32" }),
  );
  expect(local).toEqual(["c0badcafe*", "docker0", "lo", "loopback0"]);
  expect(uplinks).toEqual(["br0", "eth1", "virbr0", "vnet0", "wg0", "wlan0"]);
});

test("in a container, a veth and its bridge lead to other machines", () => {
  const { uplinks } = rolesOf(
    "br0",
    link("br0", "bridge"),
    link("eth0", "veth", { master: "br0" }),
    link("eth1", "veth", { cidr: "192.0.2.2/24" }),
  );
  expect(uplinks).toEqual(["br0", "eth1"]);
});

test("a veth with a default route is an uplink, and only its global addresses count", () => {
  const eth0 = link("eth0", "veth", { cidr: "192.0.2.2/32" });
  const linkLocal = { family: "inet6", local: "fe80::1", prefixlen: 64, scope: "link" };
  const roles = rolesOf(
    "eth0",
    { ...eth0, addr_info: [...eth0.addr_info, linkLocal] } as ListedLink,
    link("vxlan6", "vxlan", { cidr: "fd00::1/128" }),
  );
  expect(roles).toMatchObject({ uplinks: ["eth0"], uplinkAddresses: ["192.0.2.2"] });
});

test("a bridge is local while it has only veths, whatever other routes lead to it", () => {
  const links = [
    link("docker0", "bridge"),
    link("br0", "bridge"),
    link("veth0", "veth", { master: "br0" }),
    link("eth0", undefined, { master: "br0" }),
  ];
  const { local } = linkRoles({
    links: new Map(links.map((each) => [each.ifname, each])),
    routes: [{ dst: "172.17.0.0/16", dev: "docker0" }],
  } as unknown as NetworkState);
  expect(local).toEqual(["docker0", "lo", "loopback0"]);
});
