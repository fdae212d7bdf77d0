import { expect, test } from "bun:test";
import type * as coreV1 from "../../../api/gen/core/v1.ts";
import type * as networkingV1 from "../../../api/gen/networking/v1.ts";
import { format } from "../../../api/rules/calico-selector.ts";
import { parseNetwork } from "../../../api/rules/ip.ts";
import type { ClusterNetworkPolicy } from "../../resources/cluster-policy.ts";
import { evaluateReachability } from "../reach.ts";
import { clusterNetworkPolicy } from "./cluster-policy.ts";

const pod = (name: string, namespace: string, ip: string) =>
  ({
    metadata: { name, namespace, labels: { app: name } },
    spec: {
      nodeName: "n1",
      containers: [{ name: "c", ports: [{ name: "web", containerPort: 80 }] }],
    },
    status: { phase: "Running", podIP: ip },
  }) as coreV1.Pod;
const web = pod("web", "x", "10.0.0.2");
const client = pod("client", "y", "10.0.0.3");
const namespaces = ["x", "y"].map(
  (name) => ({ metadata: { name, labels: { team: name } } }) as unknown as coreV1.Namespace,
);
const inX = { matchLabels: { team: "x" } };
const fromY = [{ namespaces: { matchLabels: { team: "y" } } }];

const policy = (
  tier: "Admin" | "Baseline",
  priority: number,
  spec: Partial<ClusterNetworkPolicy["spec"]>,
): ClusterNetworkPolicy => ({
  metadata: { name: `${tier}-${priority}`.toLowerCase() },
  spec: { tier, priority, subject: { namespaces: inX }, ...spec },
});
const allows = (
  networkPolicyAllows: boolean | undefined,
  ...clusterPolicies: ClusterNetworkPolicy[]
) => {
  const ingress = networkPolicyAllows ? [{}] : [];
  const networkPolicies =
    networkPolicyAllows === undefined
      ? []
      : [{ metadata: { name: "own", namespace: "x" }, spec: { podSelector: {}, ingress } }];
  const objects = { namespaces, serviceAccounts: [], endpointSlices: [], clusterPolicies };
  return evaluateReachability(
    { from: client, to: web, protocol: 6, port: 80 },
    { ...objects, networkPolicies: networkPolicies as networkingV1.NetworkPolicy[] },
  ).allowed;
};

test("Admin rules take precedence over NetworkPolicies, and Baseline rules apply only without one", () => {
  const deny = { ingress: [{ action: "Deny" as const, from: fromY }] };
  const accept = { ingress: [{ action: "Accept" as const, from: fromY }] };
  const pass = { ingress: [{ action: "Pass" as const, from: fromY }] };
  expect(allows(true, policy("Admin", 10, deny))).toBe(false);
  expect(allows(false, policy("Admin", 10, accept))).toBe(true);
  expect(allows(false, policy("Admin", 10, pass), policy("Admin", 20, accept))).toBe(false);
  // The lowest priority comes first.
  expect(allows(undefined, policy("Admin", 10, deny), policy("Admin", 9, accept))).toBe(true);
  expect([
    allows(undefined, policy("Baseline", 1, deny)),
    allows(true, policy("Baseline", 1, deny)),
  ]).toEqual([false, true]);
  // A rule does not affect pods that are not its peers.
  expect(
    allows(
      undefined,
      policy("Admin", 10, { ingress: [{ action: "Deny", from: [{ namespaces: inX }] }] }),
    ),
  ).toBe(true);
});

test("rules match ports by number, range or name, and egress peers by CIDR", () => {
  const port = (
    protocols: ClusterNetworkPolicy["spec"]["ingress"] extends (infer R)[] | undefined ? R : never,
  ) => allows(undefined, policy("Admin", 1, { ingress: [protocols] }));
  const deny = { action: "Deny" as const, from: fromY };
  expect(port({ ...deny, protocols: [{ tcp: { destinationPort: { number: 80 } } }] })).toBe(false);
  expect(
    port({ ...deny, protocols: [{ tcp: { destinationPort: { range: { start: 81, end: 90 } } } }] }),
  ).toBe(true);
  expect(port({ ...deny, protocols: [{ udp: {} }] })).toBe(true);
  expect(port({ ...deny, protocols: [{ destinationNamedPort: "web" }] })).toBe(false);
  const otherTeam = policy("Admin", 1, {
    subject: { namespaces: { matchLabels: { team: "y" } } },
    egress: [{ action: "Deny", to: [{ networks: ["10.0.0.2/32"] }] }],
  });
  expect(allows(undefined, otherTeam)).toBe(false);
});

test("a rule with an unknown kind of peer fails closed, and the other rules still apply", () => {
  const to = [{ domainNames: ["example.com"] }] as never;
  const egress = (["Accept", "Pass", "Deny"] as const).map((action) => ({ action, to }));
  const reasons: string[] = [];
  const converted = clusterNetworkPolicy(
    policy("Admin", 1, { egress, ingress: [{ action: "Deny", from: fromY, protocols: [] }] }),
    (reason) => reasons.push(reason),
  );
  expect(converted.egress).toEqual([
    { action: "deny", path: "spec.egress[1]" },
    { action: "deny", path: "spec.egress[2]" },
  ]);
  expect(converted.ingress).toHaveLength(1);
  expect(reasons[0]).toBe('spec.egress[0]: peers by "domainNames" are not supported');
});

test("policies of one priority are in upstream's order, where web-1 comes before web", () => {
  const named = (name: string, action: "Accept" | "Deny"): ClusterNetworkPolicy => ({
    ...policy("Admin", 1, { ingress: [{ action, from: fromY }] }),
    metadata: { name },
  });
  expect(allows(undefined, named("web", "Accept"), named("web-1", "Deny"))).toBe(false);
});

test("a policy has no effect in a direction without rules", () => {
  const converted = clusterNetworkPolicy(policy("Baseline", 7, { ingress: [], egress: [] }));
  expect(converted).toStrictEqual({
    name: "ClusterNetworkPolicy baseline-7",
    sortKey: "baseline-7//KubernetesClusterNetworkPolicy",
    tier: "kube-baseline",
    order: 7,
    selector: expect.anything(),
  });
});

test("a subject by pods needs both its namespace's labels and its own", () => {
  const pods = { namespaceSelector: inX, podSelector: { matchLabels: { app: "web" } } };
  expect(format(clusterNetworkPolicy(policy("Admin", 1, { subject: { pods } })).selector)).toBe(
    "(projectcalico.org/orchestrator == 'k8s' && pcns.team == 'x' && app == 'web')",
  );
});

test("ports limit the destination in both directions, and a protocol alone allows all of them", () => {
  const peers = [{ networks: ["10.0.0.0/8"] }];
  const nets = [parseNetwork("10.0.0.0/8")];
  const protocols = [{ tcp: { destinationPort: { range: { start: 80, end: 90 } } } }, { udp: {} }];
  const ports = [{ first: 80, last: 90 }];
  const { ingress, egress } = clusterNetworkPolicy(
    policy("Admin", 1, {
      ingress: [{ action: "Deny", from: peers, protocols }],
      egress: [{ action: "Accept", to: peers, protocols }],
    }),
  );
  const denied = { action: "deny", source: { nets }, path: "spec.ingress[0]" } as const;
  expect(ingress).toStrictEqual([
    { ...denied, protocol: 6, destination: { ports } },
    { ...denied, protocol: 17 },
  ]);
  const allowed = { action: "allow", path: "spec.egress[0]" } as const;
  expect(egress).toStrictEqual([
    { ...allowed, protocol: 6, destination: { nets, ports } },
    { ...allowed, protocol: 17, destination: { nets } },
  ]);
});
