import { expect, test } from "bun:test";
import { parseNetwork } from "../../api/rules/ip.ts";
import { configMaps, resource } from "../../client/resources.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { ipPools } from "../ipam/model/resources.ts";
import { createDefaultPools, fallbackPoolCidr } from "./startup.ts";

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
