import { expect, test } from "bun:test";
import type * as networkingV1 from "../../api/gen/networking/v1.ts";
import { policyCopy } from "./policies.ts";

type Spec = networkingV1.NetworkPolicy["spec"];

const PODS = "projectcalico.org/orchestrator == 'k8s'";

const specOf = (spec: Partial<Spec>): Record<string, unknown> => ({
  ...policyCopy({ metadata: { name: "p", namespace: "x" }, spec: spec as Spec }).spec,
});

test("a policy without rules denies all ingress to the pods of its namespace", () => {
  expect(policyCopy({ metadata: { name: "p", namespace: "x" }, spec: {} })).toStrictEqual({
    metadata: { name: "knp.default.p", namespace: "x" },
    spec: { tier: "default", order: 1000, selector: PODS, types: ["Ingress"] },
  });
});

test("the copy keeps podSelector and policyTypes", () => {
  expect(
    specOf({ podSelector: { matchLabels: { app: "db" } }, policyTypes: ["Egress"] }),
  ).toMatchObject({ selector: `${PODS} && app == 'db'`, types: ["Egress"] });
});

test("an empty rule allows everything in its direction only", () => {
  const allowAll = [{ action: "Allow", source: {}, destination: {} }];
  const { ingress, egress } = specOf({ egress: [{}] });
  expect([ingress, egress]).toStrictEqual([undefined, allowAll]);
  expect(specOf({ ingress: [{ from: [], ports: [] }] }).ingress).toStrictEqual(allowAll);
});

test.each<[string, networkingV1.NetworkPolicyPeer, object]>([
  ["pods", { podSelector: { matchLabels: { app: "a" } } }, { selector: `${PODS} && app == 'a'` }],
  ["all namespaces", { namespaceSelector: {} }, { selector: PODS, namespaceSelector: "all()" }],
  [
    "some namespaces",
    { namespaceSelector: { matchLabels: { a: "1", b: "2" } } },
    { selector: PODS, namespaceSelector: "a == '1' && b == '2'" },
  ],
  ["a CIDR", { ipBlock: { cidr: "10.1.2.3/8", except: [] } }, { nets: ["10.0.0.0/8"] }],
  [
    "a CIDR with exceptions",
    { ipBlock: { cidr: "10.0.0.0/8", except: ["10.1.2.3/16"] } },
    { nets: ["10.0.0.0/8"], notNets: ["10.1.0.0/16"] },
  ],
])("a peer by %s is the source of ingress, and the destination of egress", (_, peer, entity) => {
  const { ingress, egress } = specOf({ ingress: [{ from: [peer] }], egress: [{ to: [peer] }] });
  expect(ingress).toStrictEqual([{ action: "Allow", source: entity, destination: {} }]);
  expect(egress).toStrictEqual([{ action: "Allow", source: {}, destination: entity }]);
});

test.each<[string, networkingV1.NetworkPolicyPort[], [string, object][]]>([
  ["one port", [{ port: 80 }], [["TCP", { ports: [80] }]]],
  [
    "a range and a name",
    [{ port: 80, endPort: 90 }, { port: "web" }],
    [["TCP", { ports: ["80:90", "web"] }]],
  ],
  ["a port beside all ports", [{ port: 80 }, { protocol: "TCP" }], [["TCP", {}]]],
  [
    "two protocols",
    [{ protocol: "UDP" }, { port: 80 }],
    [
      ["TCP", { ports: [80] }],
      ["UDP", {}],
    ],
  ],
])("a rule with %s has a copy for each protocol", (_, ports, expected) => {
  expect(specOf({ ingress: [{ ports }] }).ingress).toStrictEqual(
    expected.map(([protocol, destination]) => ({
      action: "Allow",
      protocol,
      source: {},
      destination,
    })),
  );
});

test("each peer of a rule gets its ports", () => {
  const cidrs = ["10.0.0.0/8", "fd00::/8"];
  const to = cidrs.map((cidr) => ({ ipBlock: { cidr } }));
  expect(specOf({ egress: [{ to, ports: [{ port: 53 }] }] }).egress).toMatchObject(
    cidrs.map((cidr) => ({ protocol: "TCP", destination: { nets: [cidr], ports: [53] } })),
  );
});
