import { expect, test } from "bun:test";
import { nodes } from "../../client/resources.ts";
import type { CniCall } from "../../network/cni.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { ipamHandles, ipPools } from "../ipam/model/resources.ts";
import { calicoPlugins } from "./plugin.ts";

test("a container that gets no IPv4 address keeps no IPv6 address", async () => {
  const api = new MemoryApi();
  await api.create(nodes, { metadata: { name: "n1" } });
  await api.create(ipPools, { metadata: { name: "v6" }, spec: { cidr: "fd07::/112" } });
  const plugin = calicoPlugins({ transport: api, nodeName: "n1", linkPrefix: "cali" }).get(
    "calico-ipam",
  )!;
  const add = (containerId: string, ipam: object) =>
    plugin({ command: "ADD", containerId, args: {}, config: { name: "k8s", ipam } } as CniCall);
  await expect(add("dual", { assign_ipv6: "true" })).rejects.toThrow();
  // Assignments run in order, so this one ends after any that the failed call left behind.
  await add("single", { assign_ipv4: "false", assign_ipv6: "true" });
  expect((await api.list(ipamHandles)).items).toHaveLength(1);
});

test("calico-ipam reports the block's prefix length in each result format, and needs a family", async () => {
  const api = new MemoryApi();
  await api.create(nodes, { metadata: { name: "n1" } });
  await api.create(ipPools, { metadata: { name: "v4" }, spec: { cidr: "10.7.0.0/26" } });
  const plugin = calicoPlugins({ transport: api, nodeName: "n1", linkPrefix: "cali" }).get(
    "calico-ipam",
  )!;
  const add = (containerId: string, config: object) =>
    plugin({
      command: "ADD",
      containerId,
      args: {},
      config: { name: "k8s", ...config },
    } as CniCall);
  expect(await add("a", { cniVersion: "1.0.0" })).toEqual({
    cniVersion: "1.0.0",
    ips: [{ address: "10.7.0.0/26" }],
  });
  expect(await add("b", {})).toEqual({ cniVersion: "0.2.0", ip4: { ip: "10.7.0.1/26" } });
  await expect(add("c", { ipam: { assign_ipv4: "false" } })).rejects.toThrow("no IP family");
});
