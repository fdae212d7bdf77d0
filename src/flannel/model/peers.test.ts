import { expect, test } from "bun:test";
import { parseNetwork } from "../../api/rules/ip.ts";
import { peersOf, subnetsOutside } from "./peers.ts";
import type { Lease, LeaseAttributes } from "./types.ts";

const lease = (n: number, attributes: Partial<LeaseAttributes>): Lease =>
  ({
    ipv4: parseNetwork(`10.${n}.0.0/24`),
    attributes: { backendType: "vxlan", ...attributes },
  }) as Lease;

test("a lease that cannot be reached is reported, and the others still get their routes", () => {
  const errors: string[] = [];
  const leases = [
    lease(1, { backendType: "udp" }),
    lease(2, {}),
    lease(3, { publicIP: "192.0.2.3", backendData: 4 }),
    lease(3, { publicIP: "192.0.2.4" }),
  ];
  expect(peersOf(leases, "IPv4", "vxlan", errors)).toMatchObject([{ host: "192.0.2.3", data: 4 }]);
  expect(errors).toEqual(
    ["the backend udp", "no public IPv4", "the same subnet"].map((text) =>
      expect.stringContaining(text),
    ),
  );
});

test("IPv6 peers come from the IPv6 parts of the leases", () => {
  const dual = {
    ...lease(1, { publicIPv6: "2001:db8::1", backendV6Data: 6 }),
    ipv6: parseNetwork("fd00::/64"),
  };
  const leases = [dual, lease(2, {})];
  expect(peersOf(leases, "IPv6", "vxlan", [])).toEqual([
    { subnet: dual.ipv6, host: "2001:db8::1", data: 6 },
  ]);
  expect(subnetsOutside([parseNetwork("10.0.0.0/8")], leases)).toEqual([dual.ipv6]);
});
