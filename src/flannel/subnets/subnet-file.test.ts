import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseNetwork } from "../../api/rules/ip.ts";
import { readSubnetFile } from "../../network/flannel-subnet-file.ts";
import { parseNetworkConfig } from "../model/config.ts";
import type { Lease } from "../model/types.ts";
import { writeSubnetFile } from "./subnet-file.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-subnet-"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const attributes = { backendType: "vxlan", publicIP: "192.0.2.1" } as const;
const config = parseNetworkConfig('{"Network": "10.42.0.0/16"}', "nodes");
const dual = parseNetworkConfig(
  '{"Network": "10.42.0.0/16", "EnableIPv6": true, "IPv6Network": "2001:cafe:42:0::/56", "Backend": {"Type": "vxlan"}}',
  "nodes",
);

test("subnet.env has upstream's lines, and is written atomically", () => {
  const path = join(dir, "run", "subnet.env");
  const lease: Lease = { ipv4: parseNetwork("10.42.3.0/24"), attributes };
  writeSubnetFile(path, config, lease, 1450, true);
  expect(readFileSync(path, "utf8")).toBe(
    "FLANNEL_NETWORK=10.42.0.0/16\nFLANNEL_SUBNET=10.42.3.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n",
  );
  writeSubnetFile(path, dual, { ...lease, ipv6: parseNetwork("2001:cafe:42:3::/64") }, 1430, false);
  expect(readFileSync(path, "utf8")).toBe(
    "FLANNEL_NETWORK=10.42.0.0/16\nFLANNEL_SUBNET=10.42.3.1/24\n" +
      "FLANNEL_IPV6_NETWORK=2001:cafe:42::/56\nFLANNEL_IPV6_SUBNET=2001:cafe:42:3::1/64\nFLANNEL_MTU=1430\nFLANNEL_IPMASQ=false\n",
  );
  expect(readdirSync(join(dir, "run"))).toEqual(["subnet.env"]);
  expect(statSync(path).mode & 0o777).toBe(0o644);
});

test("the subnet file round-trips", () => {
  const path = join(dir, "subnet.env");
  const lease: Lease = {
    ipv4: parseNetwork("10.42.3.0/24"),
    ipv6: parseNetwork("2001:cafe:42:3::/64"),
    attributes,
  };
  writeSubnetFile(path, dual, lease, 1430, false);
  expect(readSubnetFile(path)).toEqual({
    network: dual.ipv4!.network,
    subnet: lease.ipv4,
    ipv6Network: dual.ipv6!.network,
    ipv6Subnet: lease.ipv6,
    mtu: 1430,
    ipMasq: false,
  });
});

test("a missing or hand-written file yields the values that are valid", () => {
  const path = join(dir, "subnet.env");
  expect(Object.values(readSubnetFile(path)).filter((v) => v !== undefined)).toEqual([]);
  writeFileSync(
    path,
    '# mine\nexport FLANNEL_SUBNET="10.42.3.1/24"\nFLANNEL_NETWORK=10.42\nFLANNEL_IPV6_SUBNET=10.42.3.1/24\nFLANNEL_MTU=many\r\n',
  );
  expect(readSubnetFile(path)).toMatchObject({
    subnet: parseNetwork("10.42.3.0/24"),
    network: undefined,
    ipv6Subnet: undefined,
    mtu: undefined,
  });
});
