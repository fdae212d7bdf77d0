// Tests host endpoint policies in the kernel.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { builtin, collection, pods } from "../../client/resources.ts";
import { TestNode } from "../../proxy/testing.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { lacks } from "../../testing/needs.ts";
import { eventually, until } from "../../testing/until.ts";
import { GROUP, policyDefinitions, VERSION } from "../resources/policies.ts";
import { Felix } from "./mod.ts";

describe.skipIf(lacks("root", "ip", "nft", "curl", "conntrack"))("host endpoints", () => {
  const policies = collection(
    GROUP,
    VERSION,
    "globalnetworkpolicies",
    "GlobalNetworkPolicy",
    "Cluster",
  );
  const endpoints = collection(GROUP, VERSION, "hostendpoints", "HostEndpoint", "Cluster");
  let node: TestNode;
  let api: MemoryApi;
  let felix: Felix;

  /** What Felix sees of the node's interfaces, which are in another network namespace. */
  let interfaces: Record<string, string[]> = {};

  const reaches = (from: number | "node" | "outside", to: string, port = 8080, seconds = 0.3) =>
    node.reaches(from, `${to}:${port}`, seconds);
  /** For a connection that must succeed, however late curl gets a CPU. */
  const connects = (from: number | "node" | "outside", to: string, port = 8080) =>
    reaches(from, to, port, 30);
  /** Waits until reachability is as expected. */
  const becomes = async (
    expected: boolean,
    from: "node" | "outside",
    to: string,
    port?: number,
  ) => {
    await until(
      `${from} ${expected ? "reaches" : "can't reach"} ${to}`,
      async () => (await reaches(from, to, port)) === expected,
    );
  };
  let policyCount = 0;
  /** Creates a policy that is deleted on disposal. */
  const policy = async (spec: object): Promise<AsyncDisposable> => {
    const name = `p${policyCount++}`;
    await api.create(policies, {
      metadata: { name },
      spec: { selector: "role == 'edge'", ...spec },
    });
    return { [Symbol.asyncDispose]: async () => void (await api.delete({ ...policies, name })) };
  };
  const web = { protocol: "TCP", destination: { ports: [8080] } };

  beforeAll(async () => {
    node = await TestNode.make(1);
    await Promise.all([
      node.serve(0, 8080, "pod"),
      node.serve("node", 8080, "node"),
      node.serve("node", 2379, "store"),
    ]);
    api = new MemoryApi();
    const definitions = builtin("apiextensions.k8s.io/v1/CustomResourceDefinition");
    for (const d of policyDefinitions)
      await api.create(definitions, {
        ...d,
        status: { conditions: [{ type: "Established", status: "True" }] },
      });
    await api.create(
      { ...pods, namespace: "default" },
      {
        metadata: { name: "pod" },
        spec: { nodeName: "n1", containers: [] },
        status: { podIP: node.podIP(0) },
      },
    );
    felix = new Felix({
      transport: api,
      nodeName: "n1",
      tableName: "felix-hosts",
      podNetworks: [node.podCidr],
      bridge: "cni0",
      commandPrefix: node.prefix("node"),
      ownInterfaces: () => interfaces,
    });
    await felix.start();
  });
  afterAll(async () => {
    await felix?.stop();
    await node?.[Symbol.asyncDispose]();
  });

  test("an interface accepts the traffic that its policies allow, and always the failsafe ports", async () => {
    expect(await connects("outside", node.ip)).toBe(true);
    await api.create(endpoints, {
      metadata: { name: "up", labels: { role: "edge" } },
      spec: { node: "n1", interfaceName: "up0" },
    });
    await becomes(false, "outside", node.ip);
    expect(await connects("outside", node.ip, 2379)).toBe(true);
    // Forwarded traffic and other interfaces are not affected.
    expect(await connects("outside", node.podIP(0))).toBe(true);
    expect(await connects(0, "10.99.0.1")).toBe(true);
    await using _ = await policy({ ingress: [{ action: "Allow", ...web }] });
    await becomes(true, "outside", node.ip);
  });

  test("applyOnForward policies apply to traffic for pods", async () => {
    await using _ = await policy({
      applyOnForward: true,
      ingress: [{ action: "Deny", ...web }, { action: "Allow" }],
    });
    await becomes(false, "outside", node.podIP(0));
    expect(await connects("node", node.podIP(0))).toBe(true);
  });

  test("preDNAT policies decide first, and pass unmatched traffic on", async () => {
    await using _ = await policy({ ingress: [{ action: "Allow" }] });
    await becomes(true, "outside", node.ip);
    await using __ = await policy({
      preDNAT: true,
      applyOnForward: true,
      ingress: [{ action: "Deny", ...web }],
    });
    await becomes(false, "outside", node.ip);
    expect(await connects("outside", node.ip, 2379)).toBe(true);
  });

  test("traffic that a doNotTrack policy allows is untracked, and needs no other policy", async () => {
    await using _ = await policy({
      doNotTrack: true,
      applyOnForward: true,
      ingress: [{ action: "Allow", ...web }],
      egress: [{ action: "Allow", protocol: "TCP", source: { ports: [8080] } }],
    });
    // Until then, the previous test's policy may be what allows the traffic.
    await eventually(async () =>
      expect(await node.in("node", "nft", "list", "ruleset")).toContain("notrack"),
    );
    await becomes(true, "outside", node.ip);
    await node.in("node", "sh", "-c", "conntrack -F 2>/dev/null");
    expect(await connects("outside", node.ip)).toBe(true);
    expect(await node.in("node", "sh", "-c", "conntrack -L -p tcp 2>/dev/null")).not.toContain(
      "dport=8080",
    );
  });

  test("an endpoint for all interfaces leaves pods and other endpoints alone", async () => {
    await api.create(endpoints, {
      metadata: { name: "all", labels: { role: "any" } },
      spec: { node: "n1", interfaceName: "*", profiles: ["projectcalico-default-allow"] },
    });
    await api.delete({ ...endpoints, name: "up" });
    await becomes(true, "outside", node.ip);
    await using _ = await policy({
      selector: "role == 'any'",
      ingress: [{ action: "Deny", ...web }],
    });
    await becomes(false, "outside", node.ip);
    expect(await connects(0, "10.99.0.1")).toBe(true);
    await api.delete({ ...endpoints, name: "all" });
    await becomes(true, "outside", node.ip);
  });

  test("an endpoint without an interface name follows its address", async () => {
    interfaces = { up0: [node.ip] };
    await api.create(endpoints, {
      metadata: { name: "by-address" },
      spec: { node: "n1", expectedIPs: [node.ip] },
    });
    await becomes(false, "outside", node.ip);
    interfaces = { up0: [], up1: [node.ip] };
    await becomes(true, "outside", node.ip);
  });
});
