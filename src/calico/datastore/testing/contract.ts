// The tests that every datastore must pass.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { formatAddress } from "../../../api/rules/ip.ts";
import {
  type Collection,
  nodes,
  pods,
  resource,
  serviceAccounts,
} from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { seed, seeded } from "../../../testing/seed.ts";
import { Ipam, IpamGarbageCollector } from "../../ipam/mod.ts";
import { blockAffinities, ipamBlocks, ipPools } from "../../ipam/model/resources.ts";
import { reorderingTransport } from "../../ipam/testing.ts";
import { podEndpoint } from "../../kubernetes/workloads.ts";
import { annotate } from "../../model/annotations.ts";
import {
  API_VERSION,
  calicoNodes,
  profiles,
  workloadEndpoints,
} from "../../resources/workloads.ts";
import { createDefaultObjects, defaultObjects } from "../client/default-objects.ts";
import { NAME_ANNOTATION, withPolicyNames } from "../client/policy-names.ts";
import type { CalicoDatastore } from "../model/datastore.ts";
import { datastoreKinds } from "../model/kinds.ts";

const hosts = ["host-1", "host-2", "host-3"];
const sets = { ...datastoreKinds.get("networksets")!, namespace: "default" };
const policies = datastoreKinds.get("globalnetworkpolicies")!;
const reasonOf = (request: Promise<unknown>): Promise<string> =>
  request.then(
    () => "accepted",
    (error) => error.reason,
  );

export function contract(start: (stack: AsyncDisposableStack) => Promise<CalicoDatastore>): void {
  const stack = new AsyncDisposableStack();
  let datastore: CalicoDatastore;
  let api: ApiTransport;
  const create = (of: Omit<typeof policies, "schema">, name: string, spec: object) =>
    api.create(
      of,
      { apiVersion: API_VERSION, kind: of.kind, metadata: { name }, spec },
      { fieldValidation: "Strict" },
    );

  beforeAll(async () => {
    datastore = await start(stack);
    api = datastore.api;
    for (const name of hosts) {
      if (!datastore.storesEndpoints) await api.create(nodes, { metadata: { name } });
      await datastore.registerNode(name);
    }
    await create(ipPools, "four", { cidr: "10.65.0.0/23", blockSize: 29 });
    await create(ipPools, "six", { cidr: "fd65::/64" });
  });
  afterAll(() => stack.disposeAsync());

  test("writes are compare-and-swap, and a watch reports them in order", async () => {
    const target = { ...sets, name: "a" };
    const { resourceVersion } = (await api.list(sets)).metadata;
    const created = await create(sets, "a", { nets: ["10.0.0.0/8"] });
    expect(await reasonOf(create(sets, "a", {}))).toBe("AlreadyExists");
    const patched = await api.patch(target, "merge", { metadata: { labels: { x: "y" } } });
    expect(patched.metadata.uid).toBe(created.metadata.uid);
    expect(await reasonOf(api.update(target, created))).toBe("Conflict");
    expect(
      await reasonOf(
        api.delete(target, {
          preconditions: { resourceVersion: created.metadata.resourceVersion },
        }),
      ),
    ).toBe("Conflict");
    expect((await api.list(sets, { labelSelector: "x=y" })).items).toEqual([patched]);
    expect((await api.list(sets, { labelSelector: "x=z" })).items).toEqual([]);
    expect((await api.list({ ...sets, namespace: "other" })).items).toEqual([]);
    await api.delete(target);
    expect(await reasonOf(api.get(target))).toBe("NotFound");
    const types = [];
    for await (const { type } of api.watch(
      sets,
      { resourceVersion },
      new AbortController().signal,
    )) {
      types.push(type);
      if (type === "DELETED") break;
    }
    expect(types).toEqual(["ADDED", "MODIFIED", "DELETED"]);
  });

  test("objects get the defaults and the validation of the CRDs", async () => {
    expect(await create(policies, "valid", {})).toMatchObject({ spec: { tier: "default" } });
    expect(await reasonOf(create(policies, "p", { selectr: "all()" }))).toBe("BadRequest");
    expect(await reasonOf(create(policies, "Not_A_Name", {}))).toBe("Invalid");
    for (const rule of [
      { action: "Permit" },
      { action: "Allow", destination: { ports: [80] } },
      { action: "Allow", http: {} },
      { action: "Deny", source: { nets: ["10.0.0.0/8"], notNets: ["fd00::/8"] } },
    ])
      expect(await reasonOf(create(policies, "p", { ingress: [rule] }))).toBe("Invalid");
    expect(
      await reasonOf(api.patch({ ...ipPools, name: "four" }, "merge", { spec: { blockSize: 28 } })),
    ).toBe("Invalid");
  });

  test.each([
    ["globalnetworkpolicies", "p", { tier: "typo" }, "tier typo does not exist"],
    ["stagedglobalnetworkpolicies", "p", { tier: "typo" }, "tier typo does not exist"],
    ["globalnetworkpolicies", "p", { selector: "(all()" }, "is invalid"],
    ["ippools", "p", { cidr: "10.65.1.0/24" }, "overlaps with IPPool four"],
    ["ippools", "p", { cidr: "169.254.8.0/24" }, "link-local"],
    ["ipreservations", "p", { reservedCIDRs: ["10.0.0"] }, "reservedCIDRs"],
    ["bgpconfigurations", "other", {}, "must be default or node."],
    [
      "bgpconfigurations",
      "node.host-1",
      { asNumber: 1 },
      "only in the BGPConfiguration named default",
    ],
    ["hostendpoints", "p", { node: "n", interfaceName: "eth*" }, "interfaceName"],
    ["hostendpoints", "p", { node: "n", interfaceName: "eth+" }, "interfaceName"],
    [
      "felixconfigurations",
      "node.n",
      { failsafeInboundHostPorts: [{ port: 80, net: "203.0.113/24" }] },
      "invalid CIDR address",
    ],
    ["ipamconfigurations", "other", {}, "must be default"],
    [
      "kubecontrollersconfigurations",
      "other",
      { controllers: { node: { hostEndpoint: { templates: [{}] } } } },
      "generateName",
    ],
  ])("%s %s with %j is refused, as by upstream's client", async (plural, name, spec, message) => {
    expect(await create(datastoreKinds.get(plural)!, name, spec).catch(String)).toContain(message);
  });

  test("the default objects exist, and a tier stays while it is built in or has policies", async () => {
    const tiers = datastoreKinds.get("tiers")!;
    await createDefaultObjects(api);
    for (const [plural, name] of defaultObjects())
      await api.get({ ...datastoreKinds.get(plural)!, name });
    await create(tiers, "used", {});
    expect(
      await create(policies, "tiered", { tier: "used", egress: [{ action: "Deny" }] }),
    ).toMatchObject({
      metadata: { labels: { "projectcalico.org/tier": "used" } },
      spec: { types: ["Egress"] },
    });
    for (const name of ["used", "default"])
      expect(await reasonOf(api.delete({ ...tiers, name }))).toBe("BadRequest");
    expect(
      await reasonOf(
        api.patch({ ...policies, name: "tiered" }, "merge", { spec: { tier: "typo" } }),
      ),
    ).toBe("Invalid");
    expect(
      await reasonOf(api.patch({ ...tiers, name: "kube-admin" }, "merge", { spec: { order: 1 } })),
    ).toBe("Invalid");
  });

  test("a deleted pool releases its affinities, and each block goes with its last address", async () => {
    const ipam = new Ipam(api);
    const left = async (of: Collection): Promise<number> =>
      (await api.list(of)).items.filter(({ metadata }) => metadata.name!.includes("10-70-")).length;
    await create(ipPools, "old", { cidr: "10.70.0.0/16" });
    for (const node of hosts)
      await ipam.assign({ family: "IPv4", node, handle: node, pools: ["old"] });
    await ipam.releaseHandle("host-1");
    await api.delete({ ...ipPools, name: "old" });
    expect([await left(blockAffinities), await left(ipamBlocks)]).toEqual([0, 2]);
    expect(await reasonOf(create(ipPools, "new", { cidr: "10.70.0.0/16", blockSize: 28 }))).toBe(
      "Invalid",
    );
    for (const node of hosts) await ipam.releaseHandle(node);
    expect(await left(ipamBlocks)).toBe(0);
  });

  test("a policy from before Calico 3.32 has its own name, and an update leaves one policy", async () => {
    const client = withPolicyNames(api);
    const names = async (of: ApiTransport): Promise<string[]> =>
      (await of.list(policies)).items
        .map(({ metadata }) => metadata.name!)
        .filter((name) => name.endsWith("web"))
        .sort();
    const typed = { apiVersion: API_VERSION, kind: policies.kind, spec: {} };
    for (const name of ["web", "old-web"])
      await api.create(policies, {
        ...typed,
        metadata: { name: `default.${name}`, annotations: { [NAME_ANNOTATION]: "{}" } },
      });
    await create(policies, "default.new-web", {});
    expect(await names(client)).toEqual(["default.new-web", "old-web", "web"]);
    expect(await reasonOf(client.create(policies, { ...typed, metadata: { name: "web" } }))).toBe(
      "AlreadyExists",
    );
    await client.patch({ ...policies, name: "web" }, "merge", { spec: { order: 1 } });
    await client.delete({ ...policies, name: "old-web" });
    expect(await names(api)).toEqual(["default.new-web", "web"]);
  });

  test("a Node's fields are the annotations that BGP and the tunnels read", async () => {
    const patch = (bgp: object) =>
      resource(api, calicoNodes).patch("host-1", "merge", {
        metadata: { labels: { rack: "a" } },
        spec: { bgp },
      });
    await annotate(api, await datastore.registerNode("host-1"), { IPv4Address: "192.0.2.1/24" });
    expect(
      (await patch({ routeReflectorClusterID: "244.0.0.1", asNumber: 65_001 })).spec?.bgp,
    ).toMatchObject({ ipv4Address: "192.0.2.1/24", asNumber: 65_001 });
    expect(await reasonOf(patch({ routeReflectorClusterID: "one" }))).toBe("Invalid");
    await patch({ asNumber: null });
    const { labels, annotations } = (await resource(api, nodes).get("host-1")).metadata;
    expect(labels).toEqual({ rack: "a" });
    expect(annotations).toEqual({
      "projectcalico.org/IPv4Address": "192.0.2.1/24",
      "projectcalico.org/RouteReflectorClusterID": "244.0.0.1",
    });
  });

  test("garbage collection releases only the addresses that no workload has", async () => {
    const ipam = new Ipam(api);
    const namespace = "default";
    const assign = (pod: string) =>
      ipam.assign({ family: "IPv6", node: "host-1", handle: pod, attributes: { namespace, pod } });
    const ip = formatAddress(await assign("web"));
    await assign("gone");
    const pod = {
      metadata: { name: "web", namespace },
      spec: { nodeName: "host-1", containers: [{ name: "c", image: "i" }] },
    };
    if (datastore.storesEndpoints)
      await api.create(
        { ...workloadEndpoints, namespace },
        podEndpoint(pod, {
          node: "host-1",
          endpoint: "eth0",
          interfaceName: "cali1",
          ipNetworks: [`${ip}/128`],
        }),
      );
    else {
      await api.create({ ...serviceAccounts, namespace }, { metadata: { name: "default" } });
      await api.create({ ...pods, namespace }, pod);
      await api.patch({ ...pods, ...pod.metadata, subresource: "status" }, "merge", {
        status: { podIP: ip, podIPs: [{ ip }] },
      });
    }
    expect(
      (await resource(api, workloadEndpoints, namespace).get("host--1-k8s-web-eth0")).spec
        .ipNetworks,
    ).toEqual([`${ip}/128`]);
    const collector = new IpamGarbageCollector(api, ipam, "host-1", datastore.workloads);
    expect([await collector.collect(0), await collector.collect(1)]).toEqual([0, 1]);
    expect(await ipam.addressesOf("web")).toHaveLength(1);
  });

  test("the default-allow profile is built in", async () => {
    const target = { ...profiles, name: "projectcalico-default-allow" };
    expect((await api.list(profiles)).items).toContainEqual(await api.get(target));
    expect(await reasonOf(api.delete(target))).toBe("BadRequest");
  });

  test("concurrent allocations on three hosts give no address twice, although responses are lost", async () => {
    const lossy = reorderingTransport(api, seeded(seed), 0.02);
    const clients = Array.from({ length: 6 }, () => new Ipam(lossy));
    const results = await Promise.allSettled(
      Array.from({ length: 60 }, (_, i) =>
        clients[i % 6]!.assign({ family: "IPv4", node: hosts[i % 3]!, handle: `c${i}` }),
      ),
    );
    const addresses = results.flatMap((result) =>
      result.status === "fulfilled" ? [result.value.value] : [],
    );
    expect(addresses.length).toBeGreaterThan(40);
    expect(new Set(addresses).size).toBe(addresses.length);
  });
}
