import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as networkingV1 from "../../api/gen/networking/v1.ts";
import { evaluateReachability, type PolicyObjects } from "./reach.ts";

const pod = (name: string, ip: string, overrides: Partial<coreV1.PodSpec> = {}): coreV1.Pod =>
  ({
    metadata: { name, namespace: "x", labels: { app: name } },
    spec: { nodeName: "n1", containers: [], ...overrides },
    status: { phase: "Running", podIP: ip, hostIP: "192.0.2.1" },
  }) as coreV1.Pod;

const web = pod("web", "10.0.0.2");
const client = pod("client", "10.0.0.3");
const policy = (
  name: string,
  spec: networkingV1.NetworkPolicySpec,
): networkingV1.NetworkPolicy => ({
  metadata: { name, namespace: "x" },
  spec,
});
const objects = (...networkPolicies: networkingV1.NetworkPolicy[]): PolicyObjects => ({
  namespaces: [{ metadata: { name: "x" } } as coreV1.Namespace],
  serviceAccounts: [],
  endpointSlices: [],
  networkPolicies,
});
const explain = (from: coreV1.Pod, to: coreV1.Pod | string, port: number, o: PolicyObjects) =>
  evaluateReachability({ from, to, protocol: 6, port }, o);

test("the answer names the rule that decided, or the policies that have none for it", () => {
  const some = objects(
    policy("web", {
      podSelector: { matchLabels: { app: "web" } },
      policyTypes: ["Ingress"],
      ingress: [
        { ports: [{ port: 443 }] },
        { from: [{ podSelector: { matchLabels: { app: "client" } } }], ports: [{ port: 80 }] },
      ],
    }),
  );
  expect(explain(client, web, 80, some)).toEqual({
    allowed: true,
    egress: "no policy selects it",
    ingress: "NetworkPolicy x/web, spec.ingress[1] allows it",
  });
  expect(explain(client, web, 81, some)).toEqual({
    allowed: false,
    egress: "no policy selects it",
    ingress: "no rule of NetworkPolicy x/web allows it",
  });
  expect(explain(web, "192.0.2.7", 443, some)).toEqual({
    allowed: true,
    egress: "no policy selects it",
    ingress: "policies do not apply to it",
  });
});

test("host-network pods have no policies, and a node reaches its pods", () => {
  const closed = objects(policy("none", { policyTypes: ["Ingress", "Egress"] }));
  const agent = pod("agent", "192.0.2.1", { hostNetwork: true });
  expect(explain(agent, web, 80, closed)).toEqual({
    allowed: true,
    egress: "policies do not apply to it",
    ingress: "a node always reaches its own pods",
  });
  expect(
    explain({ ...agent, spec: { ...agent.spec, nodeName: "n2" } }, web, 80, closed).allowed,
  ).toBe(false);
  expect(explain(web, web, 80, closed).allowed).toBe(true);
  expect(() => explain(pod("new", ""), web, 80, closed)).toThrow(
    "pod x/new has no address: it is Running",
  );
});

test("Calico's policies and Pass rules are named in the answer", () => {
  const answer = explain(client, web, 80, {
    ...objects(),
    tiers: [{ metadata: { name: "security" }, spec: { order: 1 } }],
    policies: [
      {
        metadata: { name: "gate" },
        spec: { tier: "security", selector: "app == 'web'", ingress: [{ action: "Pass" }] },
      },
    ],
  });
  expect(answer.ingress).toBe(
    "GlobalNetworkPolicy gate, spec.ingress[0] passes it, and no later rule denies it",
  );
});
