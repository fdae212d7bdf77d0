import { describe, expect, test } from "bun:test";
import { parseNetwork } from "../../api/rules/ip.ts";
import { blackholeChanges, type ListedRoute, type Route, routeChanges } from "./routes.ts";

const scope = {
  protocol: "107",
  networks: [parseNetwork("10.244.0.0/16"), parseNetwork("fd44::/16")],
  devices: ["flannel.1"],
};
const over = (subnet: string, via: string): Route => ({
  subnet: parseNetwork(subnet),
  via,
  dev: "flannel.1",
  onlink: true,
});
const direct = (subnet: string, via: string): Route => ({
  subnet: parseNetwork(subnet),
  via,
  dev: "eth0",
  onlink: false,
});

/** The routes as `ip -json -details route show table all` prints them. */
const listed = (
  dst: string,
  gateway?: string,
  overrides: Partial<ListedRoute> = {},
): ListedRoute => ({
  type: "unicast",
  dst,
  dev: "flannel.1",
  table: "main",
  protocol: "107",
  flags: gateway === undefined ? [] : ["onlink"],
  ...(gateway === undefined ? {} : { gateway }),
  ...(dst.includes(":") ? { metric: 1024, pref: "medium" } : {}),
  ...overrides,
});
const onLink = { dev: "eth0", flags: [] };

describe("routes to other hosts' subnets", () => {
  test("that are correct on flannel's device are kept, regardless of their protocol", () => {
    const desired = [
      over("10.244.2.0/24", "10.244.2.0"),
      over("fd44:2::/64", "fd44:2::"),
      direct("10.244.3.0/24", "10.9.0.3"),
    ];
    const found = [
      listed("10.244.2.0/24", "10.244.2.0", { protocol: "boot" }),
      listed("fd44:2::/64", "fd44:2::"),
      listed("10.244.3.0/24", "10.9.0.3", onLink),
    ];
    expect(routeChanges(desired, found, scope)).toEqual([]);
  });

  test("outside the network are added once", () => {
    const desired = [over("10.5.2.0/24", "10.5.2.0")];
    expect(routeChanges(desired, [], scope)).toEqual([
      "route replace 10.5.2.0/24 via 10.5.2.0 dev flannel.1 onlink protocol 107",
    ]);
    expect(routeChanges(desired, [listed("10.5.2.0/24", "10.5.2.0")], scope)).toEqual([]);
  });

  test("are marked as flannel's on a shared device, by an atomic replace", () => {
    const foreign = { ...onLink, protocol: "boot" };
    const desired = [direct("10.244.3.0/24", "10.9.0.3"), direct("fd44:3::/64", "fd09::3")];
    const found = [
      listed("10.244.3.0/24", "10.9.0.3", foreign),
      listed("fd44:3::/64", "fd09::3", foreign),
    ];
    expect(routeChanges(desired, found, scope)).toEqual([
      "route replace 10.244.3.0/24 via 10.9.0.3 dev eth0 protocol 107",
      "route replace fd44:3::/64 via fd09::3 dev eth0 protocol 107",
    ]);
  });

  test("replace a route with another next hop, which IPv6 would otherwise keep", () => {
    const desired = [over("10.244.2.0/24", "10.244.2.0"), over("fd44:2::/64", "fd44:2::")];
    const found = [
      listed("10.244.2.0/24", "10.9.0.9", onLink),
      listed("fd44:2::/64", undefined, { type: "unreachable", dev: "lo", protocol: "static" }),
      // A route with another metric was added on purpose.
      listed("fd44:2::/64", "fd09::9", { ...onLink, metric: 5, protocol: "static" }),
    ];
    expect(routeChanges(desired, found, scope)).toEqual([
      "route replace 10.244.2.0/24 via 10.244.2.0 dev flannel.1 onlink protocol 107",
      "route delete unreachable fd44:2::/64 dev lo metric 1024",
      "route replace fd44:2::/64 via fd44:2:: dev flannel.1 onlink protocol 107",
    ]);
  });

  test("are deleted with their leases, and other routes are kept", () => {
    const found = [
      listed("10.244.2.0/24", "10.244.2.0", { protocol: "boot" }),
      listed("10.244.3.0/24", "10.9.0.3", onLink),
      listed("10.244.1.0/24", undefined, { dev: "cni0", protocol: "kernel" }),
      listed("10.244.9.0/24", "10.9.0.9", { ...onLink, protocol: "static" }),
      listed("10.245.0.0/24", "10.9.0.3", onLink),
      listed("10.244.4.0/24", "10.9.0.3", { ...onLink, table: "99" }),
      listed("10.0.0.0/8", "10.9.0.3", onLink),
      listed("default", "10.9.0.254", onLink),
    ];
    expect(routeChanges([], found, scope)).toEqual([
      "route delete unicast 10.244.2.0/24 via 10.244.2.0 dev flannel.1 metric 0",
      "route delete unicast 10.244.3.0/24 via 10.9.0.3 dev eth0 metric 0",
    ]);
  });
});

test("a subnet's blackhole route is added once, with the lowest priority", () => {
  const subnets = [parseNetwork("10.244.1.0/24"), parseNetwork("fd44:1::/64")];
  const commands = blackholeChanges(subnets, []);
  expect(commands).toEqual([
    "route add blackhole 10.244.1.0/24 metric 4294967295",
    "route add blackhole fd44:1::/64 metric 4294967295",
  ]);
  expect(
    blackholeChanges(subnets, [listed("10.244.1.0/24", undefined, { type: "blackhole" })]),
  ).toEqual(commands.slice(1));
});
