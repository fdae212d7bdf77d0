import { expect, spyOn, test } from "bun:test";
import { parseNetwork } from "../../api/rules/ip.ts";
import { configMaps, nodes, resource } from "../../client/resources.ts";
import { IpRoute } from "../../network/iproute.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { ipPools } from "../ipam/model/resources.ts";
import {
  checkAddressIsFree,
  createDefaultPools,
  fallbackPoolCidr,
  selectNodeAddress,
} from "./startup.ts";

test("the default pool avoids the host's networks", () => {
  const beside = (...cidrs: string[]) => fallbackPoolCidr(cidrs.map(parseNetwork));
  expect(beside("10.0.0.5/24", "::1/128")).toBe("192.168.0.0/16");
  expect(beside("192.168.1.5/24", "172.16.0.1/15")).toBe("172.18.0.0/16");
});

test("the default pools are kubeadm's podSubnet, if a variable describes a pool", async () => {
  const api = new MemoryApi();
  await resource(api, configMaps, "kube-system").create({
    metadata: { name: "kubeadm-config" },
    data: { ClusterConfiguration: "networking:\n  podSubnet: 10.8.0.0/16,fd08::/56\n" },
  });
  await createDefaultPools(api, {}, api);
  expect((await resource(api, ipPools).list()).items).toEqual([]);
  await createDefaultPools(api, { CALICO_IPV4POOL_IPIP: "Always" }, api);
  const { items } = await resource(api, ipPools).list();
  expect(items.map(({ spec }) => spec.cidr)).toEqual(["10.8.0.0/16", "fd08::/56"]);
});

/** The host has 192.168.0.N on ethN, and its routes leave through eth3. */
function stubHost(): Disposable {
  const links = [1, 2, 3].map((n) => ({
    ifname: `eth${n}`,
    addr_info: [
      { family: "inet6", scope: "global", local: `fd00::${n}`, prefixlen: 64 },
      { family: "inet", scope: "link", local: `169.254.0.${n}`, prefixlen: 16 },
      { family: "inet", scope: "global", local: `192.168.0.${n}`, prefixlen: 24 },
    ],
  }));
  return spyOn(IpRoute.prototype, "list").mockImplementation(async (_, commands) =>
    commands.map((command) => ({
      command,
      rows: (command === "address show" ? links : [{ prefsrc: "192.168.0.3" }]) as never[],
    })),
  );
}

const node = {
  metadata: { name: "a", annotations: { "projectcalico.org/IPv4Address": "192.168.0.2/24" } },
  spec: {},
  status: {
    addresses: [
      { type: "ExternalIP", address: "192.168.0.1" },
      { type: "InternalIP", address: "192.168.0.3" },
    ],
  },
};

test.each([
  ["", "", "none"],
  ["192.168.0.1/24", "", "192.168.0.1"],
  ["192.168.0.9", "", "matches IP=192.168.0.9"],
  ["autodetect", "", "192.168.0.2"],
  ["", "interface=eth1", "192.168.0.2"],
  ["autodetect", "interface=eth1", "192.168.0.1"],
  ["autodetect", "kubernetes-internal-ip", "192.168.0.3"],
  ["autodetect", "can-reach=192.0.2.1", "192.168.0.3"],
  ["autodetect", "can-reach=localhost", "192.168.0.3"],
  ["autodetect", "can-reach=fd00::9", "needs an IPv4 address"],
  ["autodetect", "interface=eth[13]", "192.168.0.3"],
  ["autodetect", "interface=eth.*", "192.168.0.2"],
  ["autodetect", "interface=missing", "192.168.0.2"],
  ["none", "first-found", "none"],
])(
  "IP=%s and IP_AUTODETECTION_METHOD=%s select: %s",
  async (IP, IP_AUTODETECTION_METHOD, expected) => {
    using _ = stubHost();
    expect(
      await selectNodeAddress({ IP, IP_AUTODETECTION_METHOD }, node).then(
        (found) => found?.address ?? "none",
        String,
      ),
    ).toContain(expected);
  },
);

test("a node cannot take another's address", async () => {
  const api = new MemoryApi();
  await api.create(nodes, node);
  await checkAddressIsFree(api, "a", "192.168.0.2");
  await checkAddressIsFree(api, "b", "192.168.0.3");
  await expect(checkAddressIsFree(api, "b", "192.168.0.2")).rejects.toThrow("node a already has");
});

test.each<[Record<string, string>, string[], object[]]>([
  [
    { CALICO_IPV4POOL_IPIP: "off" },
    [],
    [{ cidr: "172.16.0.0/16", ipipMode: "Never", natOutgoing: true, blockSize: 26 }],
  ],
  [{ CALICO_IPV4POOL_IPIP: "off" }, ["fd01::/64"], []],
  [{ CALICO_IPV4POOL_IPIP: "", OTHER: "a" }, [], []],
  [{ CALICO_IPV4POOL_CIDR: "none" }, [], []],
  [{ CALICO_IPV4POOL_CIDR: "10.1.0.1/16" }, [], [{ cidr: "10.1.0.0/16" }]],
  [{ CALICO_IPV4POOL_CIDR: "10.1.0.0/16", NO_DEFAULT_POOLS: "True" }, [], []],
  [
    { CALICO_IPV4POOL_CIDR: "10.1.0.0/16", CALICO_IPV6POOL_CIDR: "fd02::/64" },
    ["10.2.0.0/16"],
    [{ cidr: "fd02::/64", natOutgoing: false, blockSize: 122 }],
  ],
])("%j beside the pools %j creates %j", async (env, existing, created) => {
  using _ = stubHost();
  const api = new MemoryApi();
  for (const cidr of existing)
    await api.create(ipPools, { metadata: { name: "own" }, spec: { cidr } });
  await createDefaultPools(api, env, api);
  expect(
    api
      .all(ipPools)
      .slice(existing.length)
      .map(({ spec }) => spec),
  ).toMatchObject(created);
});
