import { expect, test } from "bun:test";
import type * as coreV1 from "../../../api/gen/core/v1.ts";
import type * as networkingV1 from "../../../api/gen/networking/v1.ts";
import { format } from "../../../api/rules/calico-selector.ts";
import { parseNetwork } from "../../../api/rules/ip.ts";
import type { EntityMatch, Policy } from "../model/types.ts";
import { memberOfPod, networkPolicy, podAddresses } from "./kubernetes.ts";

type Spec = networkingV1.NetworkPolicy["spec"];

const PODS = "projectcalico.org/orchestrator == 'k8s'";
const IN_X = "projectcalico.org/namespace == 'x'";

const convert = (spec: Spec): Policy =>
  networkPolicy({ metadata: { name: "p", namespace: "x" }, spec });

const sourcesOf = (...from: networkingV1.NetworkPolicyPeer[]): EntityMatch[] =>
  convert({ ingress: [{ from }] }).ingress!.map(({ source }) => source!);

const podWith = (status: coreV1.PodStatus, ports?: coreV1.ContainerPort[]): coreV1.Pod => ({
  metadata: { name: "p", namespace: "x", labels: { app: "a" } },
  spec: { containers: [{ name: "c", ports }] },
  status,
});

test("an invalid peer matches nothing, and the rest of its policy applies", () => {
  const rules = (...cidrs: string[]) =>
    networkPolicy({
      metadata: { name: "p", namespace: "x" },
      spec: {
        policyTypes: ["Ingress"],
        ingress: [{ from: cidrs.map((cidr) => ({ ipBlock: { cidr } })) }],
      },
    }).ingress;
  expect(rules("10.0.0.300/8")).toEqual([]);
  expect(rules("10.0.0.300/8", "10.0.0.0/8")).toHaveLength(1);
});

test("host-network and terminated pods are not endpoints", () => {
  const pod = (spec: object, phase: string) =>
    ({
      metadata: { name: "p", namespace: "x" },
      spec: { containers: [], ...spec },
      status: { phase, podIP: "10.0.0.2" },
    }) as unknown as coreV1.Pod;
  expect(memberOfPod(pod({}, "Running"), [])?.addresses).toEqual(["10.0.0.2"]);
  expect(memberOfPod(pod({ hostNetwork: true }, "Running"), [])).toBeUndefined();
  expect(memberOfPod(pod({}, "Succeeded"), [])).toBeUndefined();
});

test("a peer with an invalid selector matches nothing", () => {
  const podSelector = { matchExpressions: [{ key: "a", operator: "In" as const }] };
  expect(sourcesOf({ podSelector })).toEqual([]);
});

test("a pod has the valid addresses of podIPs in canonical form, or else podIP", () => {
  const podIPs = [{ ip: "10.0.0.2" }, { ip: "FD00:0::2" }, { ip: "" }, { ip: "x" }];
  expect(podAddresses(podWith({ podIP: "10.0.0.2", podIPs }))).toEqual(["10.0.0.2", "fd00::2"]);
  expect(podAddresses(podWith({}))).toEqual([]);
});

test("an endpoint has its pod's labels and named ports", () => {
  const status = { podIP: "10.0.0.2" };
  const ports: coreV1.ContainerPort[] = [
    { containerPort: 80 },
    { name: "dns", protocol: "UDP", containerPort: 53 },
  ];
  expect(memberOfPod(podWith(status), [{ a: "1" }])).toStrictEqual({
    labels: [{ a: "1" }, { app: "a", "projectcalico.org/orchestrator": "k8s" }],
    addresses: ["10.0.0.2"],
  });
  expect(memberOfPod(podWith(status, ports), [])?.ports).toEqual([
    { name: "dns", protocol: 17, port: 53 },
  ]);
});

test("a policy applies to the selected pods of its own namespace", () => {
  const { selector, ...others } = convert({ podSelector: { matchLabels: { app: "db" } } });
  expect(format(selector)).toBe(`(${PODS} && ${IN_X} && app == 'db')`);
  expect(others).toStrictEqual({
    name: "NetworkPolicy x/p",
    tier: "default",
    order: 1000,
    sortKey: "p/x/KubernetesNetworkPolicy",
    ingress: [],
  });
});

test.each<[Spec, string[]]>([
  [{ policyTypes: [], egress: [] }, ["ingress"]],
  [{ egress: [{}] }, ["ingress", "egress"]],
  [{ policyTypes: ["Egress"], ingress: [{}] }, ["egress"]],
  [{ policyTypes: ["Ingress"], egress: [{}] }, ["ingress"]],
])("%j isolates %j", (spec, directions) => {
  expect(Object.keys(convert(spec)).filter((key) => key.endsWith("gress"))).toEqual(directions);
});

test("a peer leaves the policy's namespace only with a namespaceSelector", () => {
  const podSelector = { matchLabels: { app: "a" } };
  const namespaceSelector = { matchLabels: { team: "b" } };
  const sources = sourcesOf(
    { podSelector },
    { namespaceSelector: {} },
    { namespaceSelector, podSelector },
  );
  expect(sources.map(({ selector }) => format(selector!))).toEqual([
    `(${PODS} && ${IN_X} && app == 'a')`,
    PODS,
    `(${PODS} && pcns.team == 'b' && app == 'a')`,
  ]);
});

test.each([
  ["0.0.0.0/0", [], undefined],
  ["10.0.0.0/8", ["10.1.0.0/16"], ["10.1.0.0/16"]],
  ["0.0.0.0/0", ["10.1.0.0/16"], ["10.1.0.0/16", "192.0.0.8/32"]],
  ["::/0", ["fd00::/8"], ["fd00::/8", "100:0:0:1::1/128"]],
])(
  "%s except %j leaves out %j, since an unknown client may be an exception",
  (cidr, except, not) => {
    expect(sourcesOf({ ipBlock: { cidr, except } })).toEqual([
      { nets: [parseNetwork(cidr)], notNets: not?.map(parseNetwork) },
    ]);
  },
);

test.each<[networkingV1.NetworkPolicyPort[], [number, EntityMatch["ports"]][]]>([
  [[{ port: 80 }], [[6, [{ first: 80, last: 80 }]]]],
  [[{ port: 80, endPort: 90 }, { port: "web" }], [[6, [{ first: 80, last: 90 }, "web"]]]],
  [[{ port: 80 }, {}], [[6, undefined]]],
  [[{}, { port: 80 }], [[6, undefined]]],
  [
    [{ protocol: "UDP" }, { protocol: "SCTP", port: "a" }],
    [
      [17, undefined],
      [132, ["a"]],
    ],
  ],
])("the ports %j are grouped by protocol", (ports, expected) => {
  const { ingress, egress } = convert({ ingress: [{ ports }], egress: [{ ports }] });
  for (const rules of [ingress!, egress!])
    expect(rules.map(({ protocol, destination }) => [protocol, destination?.ports])).toEqual(
      expected,
    );
});

test("a peer is the source of ingress and the destination of egress, and an empty rule allows all", () => {
  const peers = [{ ipBlock: { cidr: "10.0.0.0/8" } }];
  const nets = [parseNetwork("10.0.0.0/8")];
  const ports = [{ port: "web" }];
  const { ingress, egress } = convert({
    ingress: [{}, { from: peers, ports }],
    egress: [{}, { to: peers, ports }, { to: peers }],
  });
  const action = "allow";
  expect(ingress).toStrictEqual([
    { action, path: "spec.ingress[0]" },
    {
      action,
      protocol: 6,
      source: { nets },
      destination: { ports: ["web"] },
      path: "spec.ingress[1]",
    },
  ]);
  expect(egress).toStrictEqual([
    { action, path: "spec.egress[0]" },
    { action, protocol: 6, destination: { nets, ports: ["web"] }, path: "spec.egress[1]" },
    { action, destination: { nets }, path: "spec.egress[2]" },
  ]);
});
