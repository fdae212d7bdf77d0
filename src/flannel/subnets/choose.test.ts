import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  addressCount,
  formatAddress,
  formatNetwork,
  overlaps,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { parseNetworkConfig } from "../model/config.ts";
import { chooseSubnet, freeSubnets, type StoredLease, type SubnetDecision } from "./choose.ts";

const config = parseNetworkConfig(
  '{"Network": "10.5.0.0/16", "SubnetMin": "10.5.1.0", "SubnetMax": "10.5.4.0"}',
  "etcd",
);
const dual = parseNetworkConfig(
  '{"Network": "10.5.0.0/16", "EnableIPv6": true, "IPv6Network": "fd00:5::/48", "Backend": {"Type": "vxlan"}}',
  "etcd",
);
const held = (subnet: string, publicIP?: string, createRevision = 1): StoredLease => ({
  ipv4: parseNetwork(subnet),
  publicIP,
  createRevision,
});
const first = () => 0;

const shown = (choice: SubnetDecision<StoredLease>) => {
  const { ipv4, ipv6 } = choice.action === "new" ? choice.subnets : choice.lease;
  return [choice.action, formatNetwork(ipv4), ...(ipv6 ? [formatNetwork(ipv6)] : [])].join(" ");
};

test("a host keeps the subnet that is leased to its address", () => {
  const table = [held("10.5.1.0/24", "192.0.2.1"), held("10.5.3.0/24", "192.0.2.2")];
  expect(shown(chooseSubnet(config, table, "192.0.2.2", undefined, first))).toBe("own 10.5.3.0/24");
});

test("of two leases for its address, a host keeps the one that its pods use", () => {
  const table = [held("10.5.1.0/24", "192.0.2.1"), held("10.5.3.0/24", "192.0.2.1")];
  expect(
    shown(chooseSubnet(config, table, "192.0.2.1", { ipv4: parseNetwork("10.5.3.0/24") }, first)),
  ).toBe("own 10.5.3.0/24");
  expect(
    shown(chooseSubnet(config, table, "192.0.2.1", { ipv4: parseNetwork("10.5.4.0/24") }, first)),
  ).toBe("own 10.5.1.0/24");
});

test("a lease outside the configured range is deleted", () => {
  for (const subnet of ["10.6.1.0/24", "10.5.5.0/24", "10.5.3.0/25"])
    expect(
      shown(chooseSubnet(config, [held(subnet, "192.0.2.1")], "192.0.2.1", undefined, first)),
    ).toBe(`away ${subnet}`);
  expect(
    shown(chooseSubnet(dual, [held("10.5.1.0/24", "192.0.2.1")], "192.0.2.1", undefined, first)),
  ).toBe("away 10.5.1.0/24");
});

test("the newer of two overlapping leases is deleted", () => {
  const table = [held("10.5.1.0/24", "192.0.2.1", 5), held("10.5.1.0/25", "192.0.2.2", 4)];
  expect(shown(chooseSubnet(config, table, "192.0.2.1", undefined, first))).toBe(
    "away 10.5.1.0/24",
  );
  expect(
    shown(
      chooseSubnet(
        config,
        [table[0]!, held("10.5.1.0/25", "192.0.2.2", 6)],
        "192.0.2.1",
        undefined,
        first,
      ),
    ),
  ).toBe("own 10.5.1.0/24");
});

test("a host without a lease requests its previous subnet, if that is free and still fits", () => {
  const previous = (subnet: string) => ({ ipv4: parseNetwork(subnet) });
  const table = [held("10.5.2.0/24", "192.0.2.2")];
  expect(shown(chooseSubnet(config, table, "192.0.2.1", previous("10.5.4.0/24"), first))).toBe(
    "new 10.5.4.0/24",
  );
  expect(shown(chooseSubnet(config, table, "192.0.2.1", previous("10.5.2.0/24"), first))).toBe(
    "new 10.5.1.0/24",
  );
  expect(shown(chooseSubnet(config, table, "192.0.2.1", previous("10.6.4.0/24"), first))).toBe(
    "new 10.5.1.0/24",
  );
});

test("a free subnet is chosen at random, until none is left", () => {
  const table = [held("10.5.2.0/24")];
  const chosen = [0, 0.4, 0.99].map((chance) =>
    shown(chooseSubnet(config, table, "192.0.2.1", undefined, () => chance)),
  );
  expect(chosen).toEqual(["new 10.5.1.0/24", "new 10.5.3.0/24", "new 10.5.4.0/24"]);
  expect(() => chooseSubnet(config, [held("10.5.0.0/21")], "192.0.2.1", undefined, first)).toThrow(
    "out of subnets",
  );
});

test("subnets that contain a host's public IP are not leased", () => {
  const table = [held("10.5.1.0/24", "10.5.2.7")];
  expect(shown(chooseSubnet(config, table, "10.5.3.9", undefined, first))).toBe("new 10.5.4.0/24");
});

test("with dual stack a host gets a subnet of each family", () => {
  const table = [{ ...held("10.5.1.0/24"), ipv6: parseNetwork("fd00:5:0:2::/64") }];
  expect(shown(chooseSubnet(dual, table, "192.0.2.1", undefined, first))).toBe(
    "new 10.5.2.0/24 fd00:5:0:1::/64",
  );
});

test("free subnets never overlap a leased one", async () => {
  const range = {
    network: parseNetwork("10.5.0.0/20"),
    subnetLen: 26,
    subnetMin: 0x0a050040n,
    subnetMax: 0x0a050f00n,
  };
  const block = fc
    .record({ at: fc.bigInt(0x0a04ff00n, 0x0a0510ffn), prefix: fc.integer({ min: 20, max: 32 }) })
    .map(({ at, prefix }) =>
      parseNetwork(`${formatAddress({ family: "IPv4", value: at })}/${prefix}`),
    );
  await fc.assert(
    fc.property(
      fc.array(block, { maxLength: 12 }),
      fc.integer({ min: 1, max: 80 }),
      (taken, limit) => {
        const every: bigint[] = [];
        for (let base = range.subnetMin; base <= range.subnetMax; base += 64n)
          if (!taken.some((t) => overlaps(t, { family: "IPv4", base, prefix: 26 })))
            every.push(base);
        expect(freeSubnets(range, taken, limit)).toEqual(every.slice(0, limit));
      },
    ),
  );
});

test("a free subnet of a large IPv6 network is found past many that are taken", () => {
  const range = dual.ipv6!;
  const taken = Array.from({ length: 5000 }, (_, i) => ({
    ...range.network,
    prefix: 64,
    base: range.subnetMin + BigInt(i) * (1n << 64n),
  }));
  const [free] = freeSubnets(range, taken, 100);
  expect(free).toBe(range.subnetMin + 5000n * addressCount(taken[0]!));
});
