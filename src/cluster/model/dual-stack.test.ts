import { expect, test } from "bun:test";
import {
  checkIPv6,
  checkNodeCountV6,
  cidrsOf,
  hostCidrV6,
  nodeSubnetV6,
  parseCidrPair,
} from "./dual-stack.ts";

const own = { podCidr: "fd00:10:244::/56", serviceCidr: "fd00:10:96::/112" };

test("a flag takes an IPv4 CIDR, and an IPv6 one after a comma", () => {
  expect(parseCidrPair("10.244.0.0/16")).toEqual({ primary: "10.244.0.0/16" });
  expect(parseCidrPair("10.244.0.0/16,fd00:10:0244::/56")).toEqual({
    primary: "10.244.0.0/16",
    ipv6: "fd00:10:244::/56",
  });
  expect(parseCidrPair("FD00:0::/56")).toEqual({ primary: "fd00::/56" });
  for (const text of [
    "fd00::1/56",
    "fd00::/56,fd01::/56",
    "fd00::/56,10.244.0.0/16",
    "10.244.0.0/16,",
    "10.244.0.0/16,10.1.0.0/16",
    "10.244.0.0/16,fd00::/56,fd01::/56",
  ])
    expect(() => parseCidrPair(text)).toThrow(RangeError);
});

test("invalid IPv6 CIDRs are rejected with the reason", () => {
  const check =
    (change: Partial<typeof own> | { podCidr: undefined }, others: (typeof own)[] = []) =>
    () =>
      checkIPv6({ ...own, ...change }, others);
  expect(check({})).not.toThrow();
  expect(check({ podCidr: undefined })).toThrow(
    "in both networking.podCIDR and networking.serviceCIDR",
  );
  expect(check({ podCidr: "fd00::/72" })).toThrow(
    "networking.podCIDR fd00::/72: must be from a /48 to a /64",
  );
  expect(check({ serviceCidr: "fd00::/48" })).toThrow(
    "networking.serviceCIDR fd00::/48: must be from a /64 to a /124",
  );
  expect(check({ serviceCidr: "fd00:10:244:1::/112" })).toThrow("overlap");
  expect(check({}, [{ podCidr: "fd00:10:244:1::/64", serviceCidr: "fd01::/112" }])).toThrow(
    "which another kubun cluster on this machine uses",
  );
});

test("each node gets a subnet of the pod CIDR, and the hosts get the last one", () => {
  expect(nodeSubnetV6(own.podCidr, 0)).toEqual({
    podCidr: "fd00:10:244::/64",
    address: "fd00:10:244::1",
  });
  expect(nodeSubnetV6(own.podCidr, 2)).toEqual({
    podCidr: "fd00:10:244:2::/64",
    address: "fd00:10:244:2::1",
  });
  expect([hostCidrV6(own), hostCidrV6({ podCidr: "fd00::/64" }), hostCidrV6()]).toEqual([
    "fd00:10:244:ff::/64",
    undefined,
    undefined,
  ]);
  expect(() => checkNodeCountV6({ podCidr: "fd00::/62" }, 3)).not.toThrow();
  expect(() => checkNodeCountV6({ podCidr: "fd00::/62" }, 4)).toThrow(
    "networking.podCIDR fd00::/62 has no /64 for each of 4 nodes",
  );
  expect(() => checkNodeCountV6({ podCidr: "fd00::/64" }, 1)).not.toThrow();
});

test("components get the networks of both families", () => {
  const cluster = { podCidr: "10.244.0.0/16", serviceCidr: "10.96.0.0/12" };
  expect(cidrsOf(cluster, "podCidr")).toEqual(["10.244.0.0/16"]);
  expect(cidrsOf({ ...cluster, ipv6: own }, "serviceCidr")).toEqual([
    "10.96.0.0/12",
    "fd00:10:96::/112",
  ]);
});
