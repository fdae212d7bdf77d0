import { describe, expect, test } from "bun:test";
import type { Family } from "../api/rules/ip.ts";
import type { ListedRoute } from "../network/kernel/routes.ts";
import {
  chooseInterface,
  type HostNetworkState,
  type InterfaceSelector,
  isUnchanged,
  type ListedAddress,
  type ListedInterface,
} from "./interface.ts";

const address = (local: string, overrides: Partial<ListedAddress> = {}): ListedAddress => ({
  family: local.includes(":") ? "inet6" : "inet",
  local,
  scope: "global",
  ...overrides,
});
const link = (ifindex: number, ifname: string, ...addr_info: ListedAddress[]): ListedInterface => ({
  ifindex,
  ifname,
  mtu: 1500,
  flags: ["UP"],
  addr_info,
});
const route = (dev: string, family: Family, gateway: string): ListedRoute => ({
  type: "unicast",
  dst: "default",
  gateway,
  dev,
  table: "main",
  protocol: "boot",
  flags: [],
  ...(family === "IPv6" ? { metric: 1024, pref: "medium" } : {}),
});

/** A host as `ip -json -details` lists it. */
const host: HostNetworkState = {
  interfaces: [
    link(1, "lo", address("127.0.0.1", { scope: "host" }), address("::1", { scope: "host" })),
    link(
      2,
      "eth0",
      address("192.168.1.5", { dynamic: true }),
      address("192.168.1.6"),
      address("fe80::1", { scope: "link" }),
      address("fd01::5"),
    ),
    link(
      3,
      "eth1",
      address("10.0.0.5"),
      address("fd02::7", { temporary: true, dynamic: true }),
      address("fd02::5", { dynamic: true }),
    ),
    link(4, "eth2", address("172.16.0.5", { deprecated: true })),
    link(5, "ppp0", address("169.254.3.4", { scope: "link" })),
  ],
  routes: [
    { ...route("wg0", "IPv4", "10.99.0.1"), table: "51820" },
    route("eth0", "IPv6", "fe80::ff"),
    route("eth0", "IPv4", "192.168.1.1"),
  ],
};

const chosen = (choice: InterfaceSelector, families: Family[] = ["IPv4"], machine = host) => {
  try {
    const { name, address, addressV6, publicIP, publicIPv6 } = chooseInterface(
      choice,
      families,
      machine,
    );
    return [name, address, addressV6, publicIP, publicIPv6]
      .filter((part) => part !== undefined)
      .join(" ");
  } catch (error) {
    return (error as Error).message;
  }
};

describe("the external interface", () => {
  test("is that of the default route, with its most stable address", () => {
    expect(chosen({})).toBe("eth0 192.168.1.6 192.168.1.6");
    expect(chosen({}, ["IPv6"])).toBe("eth0 fd01::5 fd01::5");
    expect(chosen({}, ["IPv4", "IPv6"])).toBe("eth0 192.168.1.6 fd01::5 192.168.1.6 fd01::5");
    const split = {
      ...host,
      routes: [route("eth0", "IPv4", "192.168.1.1"), route("eth1", "IPv6", "fd02::1")],
    };
    expect(chosen({}, ["IPv4", "IPv6"], split)).toContain(
      "v6 default route interface eth1 must be the same with v4 default route interface eth0",
    );
    expect(chosen({}, ["IPv4"], { ...host, routes: [] })).toContain(
      "failed to get default interface: unable to find default route",
    );
  });

  test("is the first existing one among the given names and addresses", () => {
    expect(chosen({ names: ["eth1"] })).toBe("eth1 10.0.0.5 10.0.0.5");
    expect(chosen({ names: ["wlan0", "10.0.0.5", "eth0"] })).toBe("eth1 10.0.0.5 10.0.0.5");
    expect(chosen({ names: ["192.168.1.5"] })).toBe("eth0 192.168.1.5 192.168.1.5");
    expect(chosen({ names: ["fd02:0::5"] }, ["IPv4", "IPv6"])).toBe(
      "eth1 10.0.0.5 fd02::5 10.0.0.5 fd02::5",
    );
    expect(chosen({ names: ["wlan0", "10.0.0.6"] })).toBe(
      "no usable interface found: error looking up interface wlan0: no such network interface; error looking up interface 10.0.0.6: no interface with given IP found",
    );
    expect(chosen({ names: ["ppp0"] })).toBe("ppp0 169.254.3.4 169.254.3.4");
    for (const name of ["lo", "eth2"])
      expect(chosen({ names: [name] })).toBe(`failed to find IPv4 address for interface ${name}`);
  });

  test("is matched by a pattern on addresses, then on names, if no given name exists", () => {
    expect(chosen({ names: ["wlan0"], patterns: ["^10\\."] })).toBe("eth1 10.0.0.5 10.0.0.5");
    expect(chosen({ patterns: ["1$", "(?i)^ETH1"] })).toBe("eth1 10.0.0.5 10.0.0.5");
    // With both families one pattern has to fit an address of each.
    expect(chosen({ patterns: ["5$"] }, ["IPv4", "IPv6"])).toBe(
      "eth0 192.168.1.5 fd01::5 192.168.1.5 fd01::5",
    );
    expect(chosen({ patterns: ["^wl"] })).toContain(
      "could not match pattern ^wl to any of the available network interfaces (lo:[], eth0:[192.168.1.6 192.168.1.5]",
    );
    expect(chosen({ patterns: ["("] })).toContain("could not compile the IP address regex '('");
  });

  test("is the one with the route to an address, and uses that route's source address", () => {
    const routeToTarget = {
      ...route("eth0", "IPv4", "192.168.1.1"),
      dst: "203.0.113.9",
      prefsrc: "192.168.1.5",
    };
    expect(
      chosen({ canReach: "203.0.113.9" }, ["IPv4"], { ...host, canReachRoute: routeToTarget }),
    ).toBe("eth0 192.168.1.5 192.168.1.5");
    expect(chosen({ canReach: "203.0.113.9" })).toContain("couldn't lookup route to 203.0.113.9");
  });

  test("advertises the public IP, which also selects it if nothing else does", () => {
    expect(chosen({ names: ["eth1"], publicIP: "203.0.113.7" })).toBe("eth1 10.0.0.5 203.0.113.7");
    expect(chosen({ publicIP: "10.0.0.5" })).toBe("eth1 10.0.0.5 10.0.0.5");
    expect(chosen({ publicIP: "203.0.113.7" })).toContain("no interface with given IP found");
    expect(chosen({ names: ["eth1"], publicIP: "fd02::5" })).toBe(
      "invalid public IP address: fd02::5",
    );
  });

  test("is selected again when its addresses change, but not when one family's is briefly missing", () => {
    const external = {
      name: "eth0",
      index: 2,
      mtu: 1500,
      address: "10.0.0.1",
      addressV6: "fd00::1",
    };
    const [v4, v6, local] = [
      address("10.0.0.1"),
      address("fd00::1"),
      address("fe80::1", { scope: "link" }),
    ];
    const isUnchangedWith = (...addresses: ListedAddress[]) =>
      isUnchanged(link(2, "eth0", ...addresses), external);
    expect([
      isUnchangedWith(v4, v6, local),
      isUnchangedWith(v4, local),
      isUnchangedWith(v6),
      isUnchangedWith(v4, v6, address("10.0.0.2")),
    ]).toEqual([true, true, true, true]);
    expect([
      isUnchangedWith(local),
      isUnchangedWith(),
      isUnchangedWith(v4, address("fd00::2"), local),
      isUnchangedWith(address("10.0.0.2"), v6),
    ]).toEqual([false, false, false, false]);
    expect(isUnchanged(link(3, "eth0", v4, v6), external)).toBe(false);
    expect(isUnchanged({ ...link(2, "eth0", v4, v6), mtu: 9000 }, external)).toBe(false);
  });
});

test("--iface-regex has Go's syntax", () => {
  const selector = { patterns: ["^(?P<kind>eth)[[:digit:]]\\z"] };
  expect(chooseInterface(selector, ["IPv4"], host).name).toBe("eth0");
});

test("a public address that the interface has is also the source of packets", () => {
  const selector = { names: ["eth1"], publicIPv6: "fd02:0::7" };
  expect(chooseInterface(selector, ["IPv4", "IPv6"], host).addressV6).toBe("fd02::7");
});
