import { describe, expect, test } from "bun:test";
import {
  type Address,
  contains,
  formatAddress,
  nthAddressInCidr,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { namespaces, nodes } from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { seed, seeded } from "../../testing/seed.ts";
import { allocationsOf } from "./block.ts";
import { type AssignRequest, Ipam } from "./ipam.ts";
import {
  blockAffinities,
  type IpamConfiguration,
  type IpPool,
  ipamBlocks,
  ipamConfigurations,
  ipamHandles,
  ipPools,
  ipReservations,
} from "./model/resources.ts";
import { isAllocatable } from "./pools.ts";
import { reorderingTransport } from "./testing.ts";

async function cluster(pools: Record<string, IpPool["spec"]>, count = 3) {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  for (const [name, spec] of Object.entries(pools))
    await api.create(ipPools, { metadata: { name }, spec });
  for (let i = 1; i <= count; i++)
    await api.create(nodes, { metadata: { name: `n${i}`, labels: { zone: i === 1 ? "a" : "b" } } });
  await api.create(namespaces, { metadata: { name: "red", labels: { color: "red" } } });
  const configure = (spec: Partial<IpamConfiguration["spec"]>) =>
    api.create(ipamConfigurations, { metadata: { name: "default" }, spec });
  const assign = (node: string, handle: string, more: Partial<AssignRequest> = {}) =>
    new Ipam(api, clock).assign({ family: "IPv4", node, handle, ...more }).then(formatAddress);
  return { api, clock, configure, assign, ipam: new Ipam(api, clock) };
}

/** Returns the allocations of all blocks. */
const allocations = async (api: MemoryApi) =>
  (await api.list<{ spec: Parameters<typeof allocationsOf>[0] }>(ipamBlocks)).items.flatMap(
    ({ spec }) => allocationsOf(spec),
  );

test("a node allocates sequentially from its own block, and reuses a released address last", async () => {
  const { api, ipam, assign } = await cluster({
    v4: { cidr: "10.1.0.0/16" },
    v6: { cidr: "fd00:1::/64" },
  });
  const first = await assign("n1", "a");
  expect([await assign("n1", "b"), await assign("n1", "c")]).toEqual(
    [1, 2].map((n) => nthAddressInCidr(`${first}/26`, n)),
  );
  expect(contains(parseNetwork(`${first}/26`), parseAddress(await assign("n2", "d"))!)).toBe(false);
  expect(await assign("n1", "a", { family: "IPv6" })).toMatch(/^fd00:1::/);
  await ipam.releaseHandle("a");
  expect(await allocations(api)).toHaveLength(3);
  expect(await assign("n1", "e")).toBe(nthAddressInCidr(`${first}/26`, 3));
  const block = (
    await api.list<{ metadata: { name: string }; spec: object }>(ipamBlocks)
  ).items.find(({ metadata }) => metadata.name.startsWith(first.replaceAll(".", "-")));
  // This is the form that upstream's calico-node reads.
  expect(block).toMatchObject({
    metadata: { name: `${first.replaceAll(".", "-")}-26` },
    spec: {
      cidr: `${first}/26`,
      affinity: "host:n1",
      strictAffinity: false,
      allocations: { length: 64 },
      unallocated: { length: 61 },
    },
  });
  expect(
    (await api.list<{ metadata: { name: string } }>(ipamHandles)).items
      .map(({ metadata }) => metadata.name)
      .sort(),
  ).toEqual(["b", "c", "d", "e"]);
});

describe("pools", () => {
  const pools = {
    a: { cidr: "10.1.0.0/24", nodeSelector: "zone == 'a'" },
    b: { cidr: "10.2.0.0/24", nodeSelector: "zone == 'b'" },
    off: { cidr: "10.3.0.0/24", disabled: true },
    manual: { cidr: "10.4.0.0/24", assignmentMode: "Manual" as const },
    tunnel: { cidr: "10.5.0.0/24", allowedUses: ["Tunnel" as const] },
  };
  test.each([
    ["n1", {}, "10.1.0."],
    ["n2", {}, "10.2.0."],
    ["n1", { pools: ["b"] }, "10.2.0."],
    ["n1", { pools: ["10.4.0.0/24"] }, "10.4.0."],
    ["n1", { use: "Tunnel" as const, pools: ["tunnel"] }, "10.5.0."],
  ])("%s with %p has an address of %s", async (node, more, start) => {
    const { assign } = await cluster(pools);
    expect(await assign(node, "h", more)).toStartWith(start);
  });

  test("a pool of a namespace is for its pods alone", async () => {
    const { assign } = await cluster({
      red: { cidr: "10.1.0.0/24", namespaceSelector: "color == 'red'" },
    });
    expect(await assign("n1", "h", { namespace: "red" })).toStartWith("10.1.0.");
    await expect(assign("n1", "i", { namespace: "blue" })).rejects.toThrow(
      "no configured Calico pools of IPv4 select",
    );
  });

  test.each([
    ["off", "the given pool (off) does not exist, or is not enabled"],
    ["tunnel", "the given pool (tunnel) does not allow the use Workload"],
  ])("%s cannot be requested", async (pool, reason) => {
    const { assign } = await cluster(pools);
    await expect(assign("n1", "h", { pools: [pool] })).rejects.toThrow(reason);
  });
});

test("reserved addresses are not assigned", async () => {
  const { api, assign, ipam } = await cluster({ p: { cidr: "10.1.0.0/28", blockSize: 30 } });
  const reservedCIDRs = ["10.1.0.0/29", "10.1.0.9/32", "10.1.0.12/30"];
  await api.create(ipReservations, { metadata: { name: "r" }, spec: { reservedCIDRs } });
  const found = [await assign("n1", "a"), await assign("n1", "b"), await assign("n1", "c")];
  expect(found).toEqual(["10.1.0.8", "10.1.0.10", "10.1.0.11"]);
  await expect(assign("n1", "d")).rejects.toThrow("no free address in p");
  await expect(
    ipam.assignAddress(parseAddress("10.1.0.8")!, { handle: "x", node: "n1" }),
  ).rejects.toThrow("10.1.0.8 is already assigned");
  // A rejected request leaves no handle.
  expect(
    (await api.list<{ metadata: { name: string } }>(ipamHandles)).items
      .map(({ metadata }) => metadata.name)
      .sort(),
  ).toEqual(["a", "b", "c"]);
});

describe("when all blocks are taken", () => {
  const pool = { p: { cidr: "10.1.0.0/28", blockSize: 29 } };

  test("a node borrows from another node's block", async () => {
    const { assign } = await cluster(pool);
    const [one, other] = [await assign("n1", "a"), await assign("n2", "b")];
    const third = await assign("n3", "c");
    expect([one, other].map((ip) => nthAddressInCidr(`${ip}/29`, 1))).toContain(third);
  });

  test("strict affinity prevents borrowing", async () => {
    const { assign, configure } = await cluster(pool);
    await configure({ strictAffinity: true });
    await Promise.all([assign("n1", "a"), assign("n2", "b")]);
    await expect(assign("n3", "c")).rejects.toThrow(
      "strictAffinity forbids borrowing from other nodes' blocks",
    );
  });

  test("a node reclaims an empty block that is a minute old", async () => {
    const { api, assign, clock, ipam, configure } = await cluster(pool);
    await configure({ strictAffinity: true });
    const [one] = await Promise.all([assign("n1", "a"), assign("n2", "b")]);
    await ipam.releaseHandle("a");
    clock.advance(61_000);
    expect(await assign("n3", "c")).toBe(one);
    const owners = (await api.list<{ spec: { node: string } }>(blockAffinities)).items.map(
      ({ spec }) => spec.node,
    );
    expect(owners.sort()).toEqual(["n2", "n3"]);
  });
});

test("a released address is not reused for ipCooldownSeconds", async () => {
  const { assign, clock, configure, ipam } = await cluster({
    p: { cidr: "10.1.0.0/31", blockSize: 31 },
  });
  await configure({ ipCooldownSeconds: 30 });
  const first = await assign("n1", "a");
  await ipam.releaseHandle("a");
  await assign("n1", "b");
  await expect(assign("n1", "c")).rejects.toThrow("no free address");
  clock.advance(31_000);
  expect(await assign("n1", "c")).toBe(first);
});

test("a node has as many blocks as maxBlocksPerHost says", async () => {
  const { assign, configure } = await cluster({ p: { cidr: "10.1.0.0/24", blockSize: 32 } });
  await configure({ maxBlocksPerHost: 2 });
  await Promise.all([assign("n1", "a"), assign("n1", "b")]);
  await expect(assign("n1", "c")).rejects.toThrow("the node has reached its limit of 2 blocks");
});

test(`40 concurrent nodes with lost responses never get the same address (KUBUN_SEED=${seed})`, async () => {
  const { api, clock } = await cluster({ p: { cidr: "10.1.0.0/24", blockSize: 29 } }, 40);
  const random = seeded();
  const wire = reorderingTransport(api, random, 0.02);
  const owners = new Map<string, string>();
  const doubled: string[] = [];
  let [assigned, sequence] = [0, 0];
  const live = async (node: string) => {
    const ipam = new Ipam(wire, clock);
    const own: { handle: string; address: Address }[] = [];
    for (let i = 0; i < 8; i++) {
      // Advance the clock, so that empty blocks are reclaimed too.
      clock.advance(random() * 4000);
      if (own.length > 0 && random() < 0.4) {
        const [{ handle, address }] = own.splice(Math.floor(random() * own.length), 1) as [
          (typeof own)[0],
        ];
        owners.delete(formatAddress(address));
        // Retry failures, as a runtime does.
        while (
          !(await ipam.releaseHandle(handle).then(
            () => true,
            () => false,
          ))
        );
        continue;
      }
      const handle = `h${sequence++}`;
      const address = await ipam.assign({ family: "IPv4", node, handle }).catch(() => undefined);
      if (!address) continue;
      const text = formatAddress(address);
      if (owners.has(text)) doubled.push(`${text}: ${owners.get(text)} and ${handle}`);
      owners.set(text, handle);
      own.push({ handle, address });
      assigned++;
    }
  };
  await Promise.all(Array.from({ length: 40 }, (_, i) => live(`n${i + 1}`)));
  expect(doubled).toEqual([]);
  expect(assigned).toBeGreaterThan(150);
  // The blocks match what the nodes hold, except for allocations whose response was lost.
  const recorded = new Map(
    (await allocations(api)).map(({ address, attribute }) => [
      formatAddress(address),
      attribute.handle_id,
    ]),
  );
  for (const [address, handle] of owners)
    expect([address, recorded.get(address)]).toEqual([address, handle]);
});

test("a pool that is terminating, or that upstream marked as overlapping, gives no address", async () => {
  const { api, assign } = await cluster({ z: { cidr: "10.3.0.0/26", allowedUses: [] } });
  const deletionTimestamp = "2026-01-01T00:00:00Z";
  const conditions = [{ type: "Allocatable", status: "False", reason: "CIDROverlap" }];
  const spec = { cidr: "10.1.0.0/26" };
  await api.create(ipPools, { metadata: { name: "a" }, spec, status: { conditions } });
  expect(await assign("n1", "h")).toBe("10.3.0.0");
  expect(isAllocatable({ metadata: { deletionTimestamp }, spec })).toBe(false);
});

test("requested pools may be spelled in any way, and only one has to allow the use", async () => {
  const { assign } = await cluster({
    tunnels: { cidr: "fd00:1::/122", allowedUses: ["Tunnel"] },
    pods: { cidr: "fd00:a::/122" },
  });
  const pools = ["tunnels", "FD00:A:0::/122"];
  expect(await assign("n1", "h", { family: "IPv6", pools })).toBe("fd00:a::");
});

test("without a namespace, a pool's namespaceSelector sees no labels", async () => {
  const { assign } = await cluster({
    a: { cidr: "10.1.0.0/26", namespaceSelector: "has(color)" },
    b: { cidr: "10.2.0.0/26", namespaceSelector: "!has(color)" },
  });
  expect(await assign("n1", "h")).toBe("10.2.0.0");
});

test("a block is released with its last address if its pool no longer selects the node", async () => {
  const { api, ipam, assign } = await cluster({
    p: { cidr: "10.1.0.0/24", nodeSelector: "zone == 'a'" },
  });
  await assign("n1", "a");
  await ipam.releaseHandle("a");
  expect((await api.list(blockAffinities)).items).toHaveLength(1);
  await assign("n1", "b");
  await api.patch({ ...nodes, name: "n1" }, "merge", { metadata: { labels: { zone: "b" } } });
  await ipam.releaseHandle("b");
  expect((await api.list(blockAffinities)).items).toEqual([]);
});

test("a node takes back its block that has no BlockAffinity, also with strictAffinity", async () => {
  const { api, assign, configure } = await cluster({ p: { cidr: "10.1.0.0/26" } });
  await configure({ strictAffinity: true });
  await assign("n1", "a");
  await api.delete({ ...blockAffinities, name: "n1-10-1-0-0-26" });
  expect(await assign("n1", "b")).toBe("10.1.0.1");
  expect((await api.list(blockAffinities)).items).toHaveLength(1);
});
