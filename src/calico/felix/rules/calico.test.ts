// Tests Calico's policies with simulated packets.
import { expect, test } from "bun:test";
import { FakeNft } from "../../../network/testing.ts";
import { type CalicoPolicy, calicoPolicy, networkSetMember, tierOf } from "../convert/calico.ts";
import { namespaceLabels, networkPolicy, serviceAccountLabelsOf } from "../convert/kubernetes.ts";
import { memberOfSlice } from "../convert/services.ts";
import { Graph } from "../graph/graph.ts";
import { isAllowed } from "../graph/verdict.ts";
import type { Policy } from "../model/types.ts";
import { type Packet, PacketFilter } from "../testing/packets.ts";
import { PolicyTable } from "./policy-table.ts";

const SERVER = "10.244.0.2";
const CLIENT = "10.244.0.3";
const OTHER_POD = "10.244.0.4";
const OUTSIDE = "192.0.2.7";

const member = (
  address: string,
  labels: Record<string, string>,
  account: string,
  namespace = "x",
) => ({
  labels: [
    namespaceLabels(namespace, { team: namespace }),
    serviceAccountLabelsOf(account, { level: account }),
    { ...labels, "projectcalico.org/orchestrator": "k8s" },
  ],
  addresses: [address],
  ports: [{ name: "web", protocol: 6, port: 80 }],
});

/** Evaluates both the rules and the graph, which must agree. */
function world(
  policies: readonly Policy[],
  tiers: readonly { name: string; order: number; defaultAction?: "Pass" | "Deny" }[] = [],
) {
  const graph = new Graph();
  const table = new PolicyTable("IPv4", { name: "t", podNetworks: ["10.244.0.0/24"] });
  graph.setMember("server", member(SERVER, { app: "web" }, "plain"), true);
  graph.setMember("client", member(CLIENT, { app: "client" }, "robot"), true);
  graph.setMember("stranger", member(OTHER_POD, { app: "client" }, "plain", "y"), true);
  graph.setMember(
    "partners",
    networkSetMember(
      {
        metadata: { name: "partners", labels: { role: "partner" } },
        spec: { nets: ["192.0.2.0/24", "192.0.2.0/25"] },
      },
      [],
    ),
  );
  const slice = {
    metadata: { name: "s", namespace: "y", labels: { "kubernetes.io/service-name": "api" } },
    addressType: "IPv4",
    endpoints: [{ addresses: [OUTSIDE] }],
    ports: [{ port: 443, protocol: "TCP" }],
  } as const;
  graph.setMember("slice", memberOfSlice(slice as unknown as Parameters<typeof memberOfSlice>[0]));
  for (const { name, ...spec } of tiers) graph.setTier(name, tierOf({ metadata: { name }, spec }));
  for (const p of policies) graph.setPolicy(p.name, p);
  table.update(graph, graph.takeChanges());
  const nft = new FakeNft();
  nft.apply(table.table.script()!.text);
  const filter = new PacketFilter(nft);
  return (source: string, destination: string, overrides: Partial<Packet> = {}): boolean => {
    const packet: Packet = {
      source,
      destination,
      protocol: 6,
      ...(overrides.icmp ? {} : { sourcePort: 40_000, destinationPort: 80 }),
      ...overrides,
    };
    const passes = filter.passes(packet, "forward-egress", "forward-ingress");
    expect([packet, isAllowed(graph, { family: "IPv4", ...packet })]).toEqual([packet, passes]);
    return passes;
  };
}

let policyCount = 0;
const global = (spec: CalicoPolicy["spec"]): Policy =>
  calicoPolicy({
    metadata: { name: `p${policyCount++}` },
    spec: { selector: "app == 'web'", ...spec },
  });
const inX = (spec: CalicoPolicy["spec"]): Policy =>
  calicoPolicy({
    metadata: { name: `p${policyCount++}`, namespace: "x" },
    spec: { selector: "app == 'web'", ...spec },
  });
const allow = (source: object, overrides: object = {}) => ({
  ingress: [{ action: "Allow" as const, source, ...overrides }],
});

test("rules match by each of their fields", () => {
  const rows: [policy: Policy, who: string[]][] = [
    [global(allow({ selector: "app == 'client'" })), [CLIENT, OTHER_POD]],
    // A namespaced policy's selectors match only its namespace, unless they name others.
    [inX(allow({ selector: "app == 'client'" })), [CLIENT]],
    [inX(allow({ selector: "app == 'client'", namespaceSelector: "team == 'y'" })), [OTHER_POD]],
    [inX(allow({ namespaceSelector: "all()" })), [CLIENT, OTHER_POD]],
    [inX(allow({ namespaceSelector: "global()" })), [OUTSIDE]],
    [global(allow({ serviceAccounts: { names: ["robot"] } })), [CLIENT]],
    [global(allow({ serviceAccounts: { selector: "level == 'plain'" } })), [OTHER_POD]],
    [global(allow({ notSelector: "app == 'client'" })), [OUTSIDE]],
    [global(allow({ selector: "role == 'partner'" })), [OUTSIDE]],
    [global(allow({ nets: ["10.244.0.0/24"], notNets: [CLIENT] })), [OTHER_POD]],
    [global(allow({ services: { name: "api", namespace: "y" } })), [OUTSIDE]],
    [
      global(allow({}, { protocol: "TCP", destination: { ports: ["web"] } })),
      [CLIENT, OTHER_POD, OUTSIDE],
    ],
    [global(allow({}, { protocol: "TCP", destination: { notPorts: ["79:81"] } })), []],
    [global(allow({}, { notProtocol: "UDP" })), [CLIENT, OTHER_POD, OUTSIDE]],
    [global(allow({}, { notProtocol: 6 })), []],
    [global(allow({}, { ipVersion: 6 })), []],
    // A policy without rules denies everything, but only in its own directions.
    [global({ types: ["Ingress"] }), []],
    [global({ types: ["Egress"] }), [CLIENT, OTHER_POD, OUTSIDE]],
  ];
  for (const [policy, who] of rows) {
    const allows = world([policy]);
    expect([policy, [CLIENT, OTHER_POD, OUTSIDE].filter((from) => allows(from, SERVER))]).toEqual([
      policy,
      who,
    ]);
  }
});

test("ICMP is matched by type and code", () => {
  const ping = { protocol: 1, icmp: { type: 8, code: 0 } };
  const timeExceeded = { protocol: 1, icmp: { type: 11, code: 1 } };
  const answers = (rule: object) => {
    const allows = world([global(allow({}, { protocol: "ICMP", ...rule }))]);
    return [
      allows(CLIENT, SERVER, ping),
      allows(CLIENT, SERVER, timeExceeded),
      allows(CLIENT, SERVER),
    ];
  };
  expect(answers({ icmp: { type: 8 } })).toEqual([true, false, false]);
  expect(answers({ icmp: { type: 11, code: 0 } })).toEqual([false, false, false]);
  expect(answers({ notICMP: { type: 8 } })).toEqual([false, true, false]);
  expect(answers({ notICMP: { type: 11, code: 0 } })).toEqual([true, true, false]);
});

test("a rule that names a Service allows traffic to its endpoints and ports", () => {
  const policy = global({
    selector: "app == 'client'",
    egress: [{ action: "Allow", destination: { services: { name: "api", namespace: "y" } } }],
  });
  const allows = world([policy]);
  expect([
    allows(CLIENT, OUTSIDE, { destinationPort: 443 }),
    allows(CLIENT, OUTSIDE),
    allows(CLIENT, SERVER, { destinationPort: 443 }),
  ]).toEqual([true, false, false]);
});

test("the first policy by order decides, Log continues, and a tier ends with its default action", () => {
  const deny = { ingress: [{ action: "Deny" as const, source: { selector: "app == 'client'" } }] };
  const allowAll = { ingress: [{ action: "Log" as const }, { action: "Allow" as const }] };
  const who = (policies: Policy[], tiers?: Parameters<typeof world>[1]) => {
    const allows = world(policies, tiers);
    return [CLIENT, OUTSIDE].filter((from) => allows(from, SERVER));
  };
  expect(who([global({ order: 2, ...allowAll }), global({ order: 1, ...deny })])).toEqual([
    OUTSIDE,
  ]);
  expect(who([global({ order: 1, ...allowAll }), global({ order: 2, ...deny })])).toEqual([
    CLIENT,
    OUTSIDE,
  ]);

  const security = { name: "security", order: 10 };
  const passClient = {
    tier: "security",
    ingress: [{ action: "Pass" as const, source: { selector: "app == 'client'" } }],
  };
  // Traffic that passes the last tier is allowed, as in Kubernetes without policies.
  expect(who([global(passClient)], [security])).toEqual([CLIENT]);
  expect(who([global(passClient)], [{ ...security, defaultAction: "Pass" }])).toEqual([
    CLIENT,
    OUTSIDE,
  ]);
  // Passed traffic reaches the Kubernetes policies in the next tier.
  const closed = networkPolicy({
    metadata: { name: "none", namespace: "x" },
    spec: { policyTypes: ["Ingress"] },
  });
  expect(who([global(passClient), closed], [security])).toEqual([]);
  expect(who([global({ tier: "security", ...allowAll }), closed], [security])).toEqual([
    CLIENT,
    OUTSIDE,
  ]);
});
