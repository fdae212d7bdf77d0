import { expect, test } from "bun:test";
import { formatAddress } from "../../api/rules/ip.ts";
import { nodes, pods } from "../../client/resources.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { allocationsOf } from "./block.ts";
import { Ipam, IpamGarbageCollector } from "./mod.ts";
import { type BlockSpec, blockAffinities, ipamBlocks, ipPools } from "./model/resources.ts";

test("addresses of deleted or readdressed pods and of deleted nodes are released by a second check after the grace period", async () => {
  const api = new MemoryApi();
  await api.create(ipPools, { metadata: { name: "p" }, spec: { cidr: "10.1.0.0/16" } });
  for (const name of ["n1", "n2"]) await api.create(nodes, { metadata: { name } });
  const ipam = new Ipam(api);
  const assign = async (node: string, pod: string) =>
    formatAddress(
      await ipam.assign({
        family: "IPv4",
        node,
        handle: pod,
        attributes: { namespace: "default", pod },
      }),
    );
  const inDefault = { ...pods, namespace: "default" };
  const start = (name: string, ip?: string) =>
    api.create(inDefault, {
      metadata: { name },
      spec: { nodeName: "n1" },
      ...(ip ? { status: { podIPs: [{ ip }] } } : {}),
    });
  await start("runs", await assign("n1", "runs"));
  await assign("n1", "starts");
  await start("starts");
  await assign("n1", "renewed");
  await start("renewed", "10.1.255.1");
  await assign("n1", "gone");
  await assign("n2", "elsewhere");
  await ipam.assign({ family: "IPv4", node: "n1", handle: "tunnel", use: "Tunnel" });
  await api.delete({ ...nodes, name: "n2" });

  const left = async () =>
    (await api.list<{ spec: BlockSpec }>(ipamBlocks)).items.flatMap(({ spec }) =>
      allocationsOf(spec).map(({ attribute }) => attribute.handle_id),
    );
  const collector = new IpamGarbageCollector(api, ipam, "n1");
  expect(await collector.collect(0)).toBe(0);
  expect(await left()).toHaveLength(6);
  expect(await collector.collect(999, 1000)).toBe(0);
  expect(await collector.collect(1000, 1000)).toBe(3);
  expect((await left()).sort()).toEqual(["runs", "starts", "tunnel"]);
  const owners = (await api.list<{ spec: { node: string } }>(blockAffinities)).items.map(
    ({ spec }) => spec.node,
  );
  expect(owners).toEqual(["n1"]);
  expect((await api.list(ipamBlocks)).items).toHaveLength(1);
});

async function nodeWithPod() {
  const api = new MemoryApi();
  await api.create(ipPools, { metadata: { name: "v4" }, spec: { cidr: "10.1.0.0/26" } });
  await api.create(ipPools, { metadata: { name: "v6" }, spec: { cidr: "fd01::/122" } });
  for (const name of ["n1", "n2"]) await api.create(nodes, { metadata: { name } });
  const ipam = new Ipam(api);
  const owner = { node: "n2", handle: "web", attributes: { namespace: "default", pod: "web" } };
  for (const family of ["IPv4", "IPv6"] as const) await ipam.assign({ ...owner, family });
  const pod = { ...pods, namespace: "default", name: "web" };
  await api.create(
    { ...pods, namespace: "default" },
    {
      metadata: { name: "web" },
      spec: { nodeName: "n2" },
      status: { podIPs: [{ ip: "10.1.0.0" }] },
    },
  );
  const collectOn = async (node: string): Promise<number> => {
    const collector = new IpamGarbageCollector(api, ipam, node);
    await collector.collect(0);
    return collector.collect(1);
  };
  return { api, pod, collectOn };
}

test("a pod that reports one of its two addresses keeps both, until it has finished", async () => {
  const { api, pod, collectOn } = await nodeWithPod();
  expect(await collectOn("n2")).toBe(0);
  await api.patch({ ...pod, subresource: "status" }, "merge", { status: { phase: "Failed" } });
  expect(await collectOn("n2")).toBe(2);
});

test("a deleted Node keeps its addresses and blocks for as long as its pods exist", async () => {
  const { api, pod, collectOn } = await nodeWithPod();
  await api.delete({ ...nodes, name: "n2" });
  expect(await collectOn("n1")).toBe(0);
  expect((await api.list(blockAffinities)).items).toHaveLength(2);
  await api.delete(pod, { gracePeriodSeconds: 0 });
  expect(await collectOn("n1")).toBe(2);
  expect((await api.list(ipamBlocks)).items).toEqual([]);
});

test("nothing is released while datastoreReady is false", async () => {
  const { api, pod, collectOn } = await nodeWithPod();
  await api.delete(pod, { gracePeriodSeconds: 0 });
  await api.create(
    { ...ipPools, resource: "clusterinformations" },
    { metadata: { name: "default" }, spec: { datastoreReady: false } },
  );
  expect(await collectOn("n2")).toBe(0);
});
