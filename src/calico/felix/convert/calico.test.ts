import { expect, test } from "bun:test";
import { format, matches } from "../../../api/rules/calico-selector.ts";
import { parseNetwork } from "../../../api/rules/ip.ts";
import type { EntityMatch, Policy } from "../model/types.ts";
import {
  type CalicoHostEndpoint,
  type CalicoPolicy,
  calicoPolicy,
  checkHostEndpoint,
  DEFAULT_ALLOW_PROFILE,
  hostEndpointMember,
  networkSetMember,
  tierOf,
} from "./calico.ts";
import { namespaceLabels, serviceAccountLabelsOf } from "./kubernetes.ts";

type Spec = CalicoPolicy["spec"];
type CalicoRule = NonNullable<Spec["ingress"]>[number];
type Entity = NonNullable<CalicoRule["source"]>;

const IN_X = "projectcalico.org/namespace == 'x'";

const convert = (spec: Spec, namespace?: string): Policy =>
  calicoPolicy({ metadata: { name: "p", namespace }, spec });

const sourceOf = (source: Entity, namespace?: string): EntityMatch =>
  convert({ ingress: [{ action: "Allow", source }] }, namespace).ingress![0]!.source!;

const endpoint = (spec: Omit<CalicoHostEndpoint["spec"], "node">): CalicoHostEndpoint => ({
  metadata: { name: "e", labels: { role: "edge" } },
  spec: { node: "n", ...spec },
});

test("an HTTP rule, which only upstream's CRDs accept, allows nothing", () => {
  const ingress = [
    { action: "Allow", http: { methods: ["GET"] } },
    { action: "Allow", protocol: "TCP" },
  ];
  const policy = {
    metadata: { name: "p", namespace: "x" },
    spec: { ingress },
  } as unknown as CalicoPolicy;
  expect(calicoPolicy(policy).ingress?.map(({ path }) => path)).toEqual(["spec.ingress[1]"]);
});

test("in a global policy, notSelector alone does not require an endpoint", () => {
  const spec = { ingress: [{ action: "Deny" as const, source: { notSelector: "has(trusted)" } }] };
  expect(calicoPolicy({ metadata: { name: "p" }, spec }).ingress?.[0]?.source).toEqual({
    notSelector: { op: "has", key: "trusted" },
  });
});

test("a policy without fields denies all ingress in its namespace, or in the cluster", () => {
  expect(convert({})).toStrictEqual({
    name: "GlobalNetworkPolicy p",
    sortKey: "p//GlobalNetworkPolicy",
    tier: "default",
    selector: { op: "all" },
    ingress: [],
  });
  expect(convert({}, "x")).toStrictEqual({
    name: "NetworkPolicy.projectcalico.org x/p",
    sortKey: "p/x/NetworkPolicy",
    tier: "default",
    selector: { op: "in", key: "projectcalico.org/namespace", values: ["x"] },
    ingress: [],
  });
});

test.each<[Spec, Partial<Policy>]>([
  [
    { tier: "security", order: 0 },
    { tier: "security", order: 0 },
  ],
  [{ doNotTrack: true }, { stage: "untracked" }],
  [
    { preDNAT: true, applyOnForward: true },
    { stage: "preDnat", applyOnForward: true },
  ],
])("%j decides where a policy is evaluated", (spec, expected) => {
  expect(convert(spec)).toMatchObject(expected);
});

test.each<[Spec, string[]]>([
  [{ ingress: [] }, ["ingress"]],
  [{ egress: [] }, ["egress"]],
  [{ ingress: [], egress: [] }, ["ingress", "egress"]],
  [{ types: [], egress: [] }, ["egress"]],
  [{ types: ["Egress"], ingress: [] }, ["egress"]],
  [{ types: ["Ingress"], egress: [] }, ["ingress"]],
])("%j isolates %j", (spec, directions) => {
  expect(Object.keys(convert(spec)).filter((key) => key.endsWith("gress"))).toEqual(directions);
});

test("a policy applies to the endpoints that match all of its selectors", () => {
  const { selector } = convert({
    selector: "has(a)",
    namespaceSelector: "has(b)",
    serviceAccountSelector: "has(c)",
  });
  expect(format(selector)).toBe("(has(pcns.b) && has(pcsa.c) && has(a))");
});

test.each<[Spec, boolean]>([
  [{ selector: "all()" }, true],
  [{ serviceAccountSelector: "all()" }, false],
  [{ selector: "all()", serviceAccountSelector: "!has(a)" }, false],
  [{ selector: "all()", namespaceSelector: "team != 'red'" }, false],
  [{ namespaceSelector: "team != 'red'" }, true],
])("the global policy %j selects pods, and host endpoints: %p", (spec, selectsHosts) => {
  const { selector } = convert(spec);
  const pod = [namespaceLabels("x"), serviceAccountLabelsOf("default")];
  expect([matches(selector, pod), matches(selector, [{}])]).toEqual([true, selectsHosts]);
});

test.each(["a notin {'b'}", "a startswith 'b'", "a endswith 'b'"])(
  "the operator in %s needs no space between its words",
  (selector) => {
    expect(format(convert({ selector }).selector)).toMatch(/^a (!=|starts with|ends with) 'b'$/);
  },
);

test("notNets limits a rule to the IP families that it names", () => {
  const notNets = ["10.0.0.0/8"];
  expect(sourceOf({ notNets }).nets).toEqual([parseNetwork("0.0.0.0/0")]);
  expect(sourceOf({ nets: ["::/0"], notNets }).nets).toEqual([parseNetwork("::/0")]);
  expect(sourceOf({ notNets: [...notNets, "fd00::/8"] }).nets).toHaveLength(2);
});

test("serviceAccounts without names or a selector does not limit a rule", () => {
  expect(sourceOf({ serviceAccounts: { names: [] } }, "x")).toStrictEqual({});
});

test("the other fields of a peer still apply beside a Service", () => {
  const services = { name: "db", namespace: "" };
  expect(sourceOf({ services, ports: [53], nets: ["10.0.0.0/8"] }, "x")).toStrictEqual({
    selector: { op: "in", key: "kubun.dev/service", values: ["x/db"] },
    ports: [{ first: 53, last: 53 }],
    nets: [parseNetwork("10.0.0.0/8")],
  });
});

test("a rule matches by the fields that it has, and by no others", () => {
  const rules: CalicoRule[] = [
    { action: "Log" },
    { action: "Deny", ipVersion: 4, protocol: "ICMP", icmp: { type: 8 } },
    { action: "Pass", ipVersion: 6, notProtocol: "UDP", notICMP: { type: 128, code: 0 } },
  ];
  expect(convert({ egress: rules }).egress).toStrictEqual([
    { action: "log", path: "spec.egress[0]" },
    { action: "deny", family: "IPv4", protocol: 1, icmp: { type: 8 }, path: "spec.egress[1]" },
    {
      action: "pass",
      family: "IPv6",
      notProtocol: 17,
      notIcmp: { type: 128, code: 0 },
      path: "spec.egress[2]",
    },
  ]);
});

test("CIDRs and ports match any address, also in a namespaced policy", () => {
  const entity = {
    nets: ["10.0.0.0/8"],
    notNets: ["10.0.0.1"],
    ports: ["80:90", "web"],
    notPorts: [85],
  };
  expect(sourceOf(entity, "x")).toStrictEqual({
    nets: [parseNetwork("10.0.0.0/8")],
    notNets: [parseNetwork("10.0.0.1/32")],
    ports: [{ first: 80, last: 90 }, "web"],
    notPorts: [{ first: 85, last: 85 }],
  });
  expect(sourceOf({ nets: [], notNets: [], ports: [], notPorts: [] }, "x")).toStrictEqual({});
});

test.each<[Entity, string | undefined, string]>([
  [{ selector: "has(a)" }, undefined, "has(a)"],
  [{ selector: "has(a)" }, "x", `(${IN_X} && has(a))`],
  [{ notSelector: "has(a)" }, "x", `(${IN_X} && !(has(a)))`],
  [{ selector: "has(a)", notSelector: "has(b)" }, undefined, "(has(a) && !(has(b)))"],
  [{ namespaceSelector: "has(a)" }, "x", "has(pcns.a)"],
  [{ namespaceSelector: "all()" }, "x", "has(projectcalico.org/namespace)"],
  [{ namespaceSelector: "global()" }, "x", "!(has(projectcalico.org/namespace))"],
  [{ serviceAccounts: { selector: "has(a)", names: [] } }, "x", `(${IN_X} && has(pcsa.a))`],
  [
    { serviceAccounts: { names: ["b", "a"] } },
    undefined,
    "projectcalico.org/serviceaccount in {'a', 'b'}",
  ],
])("the peer %j of a policy in the namespace %s selects %s", (entity, namespace, expected) => {
  const { selector, ...others } = sourceOf(entity, namespace);
  expect(format(selector!)).toBe(expected);
  expect(others).toStrictEqual({});
});

test("a Service limits the ports of a destination, but not of a source", () => {
  const services = { name: "db" };
  const rule: CalicoRule = { action: "Allow", source: { services }, destination: { services } };
  const selector = { op: "in", key: "kubun.dev/service", values: ["x/db"] } as const;
  const { source, destination } = convert({ egress: [rule] }, "x").egress![0]!;
  expect(source).toStrictEqual({ selector });
  expect(destination).toStrictEqual({ selector, ports: ["service/x/db"] });
});

test.each<[Parameters<typeof endpoint>[0], string]>([
  [{ expectedIPs: [] }, "spec.interfaceName or spec.expectedIPs is required"],
  [{ interfaceName: 'eth0" accept' }, "invalid spec.interfaceName"],
  [{ interfaceName: "a".repeat(16) }, "invalid spec.interfaceName"],
  [{ interfaceName: "*", ports: [{ name: "a", protocol: "x", port: 1 }] }, "invalid protocol"],
  [{ interfaceName: "*", ports: [{ name: "a", protocol: 6, port: 0 }] }, "invalid port 0"],
  [{ interfaceName: "*", ports: [{ name: "a", protocol: 6, port: 1.5 }] }, "invalid port 1.5"],
  [{ interfaceName: "*", ports: [{ name: "a", protocol: 6, port: 65_536 }] }, "invalid port 65536"],
])("the HostEndpoint %j is refused", (spec, message) => {
  expect(() => checkHostEndpoint(endpoint(spec))).toThrow(message);
});

test("a HostEndpoint may have the longest interface name, any valid port, or only addresses", () => {
  const ports = [1, 65_535].map((port) => ({ name: "a", protocol: "TCP", port }));
  expect(() => checkHostEndpoint(endpoint({ interfaceName: "a".repeat(15), ports }))).not.toThrow();
  expect(() => checkHostEndpoint(endpoint({ expectedIPs: ["10.0.0.1"] }))).not.toThrow();
});

test("a HostEndpoint without an interface name covers the interfaces with an expected IP", () => {
  const interfaces = { eth0: ["10.0.0.9", "fd00::1"], eth1: ["10.0.1.1"], 'a"b': ["fd00::1"] };
  const expectedIPs = ["FD00:0::1", "not an address"];
  const ports = [{ name: "dns", protocol: "UDP", port: 53 }];
  expect(hostEndpointMember(endpoint({ expectedIPs, ports }), interfaces)).toStrictEqual({
    labels: [{ role: "edge" }],
    addresses: ["fd00::1"],
    ports: [{ name: "dns", protocol: 17, port: 53 }],
    host: { interfaces: ["eth0"], defaultAllow: false },
  });
  const named = endpoint({ expectedIPs, interfaceName: "eth1", profiles: [DEFAULT_ALLOW_PROFILE] });
  expect(hostEndpointMember(named, interfaces).host).toEqual({
    interfaces: ["eth1"],
    defaultAllow: true,
  });
});

test("a network set keeps its valid CIDRs beside an invalid one", () => {
  const set = { metadata: { labels: { a: "1" } }, spec: { nets: ["10.0.0.0/33", "10.0.0.0/8"] } };
  expect(networkSetMember(set, [{ b: "2" }])).toEqual({
    labels: [{ b: "2" }, { a: "1" }],
    addresses: [],
    nets: [parseNetwork("10.0.0.0/8")],
  });
});

test("a Tier denies unless its defaultAction is Pass, and can have the order 0", () => {
  const metadata = { name: "t" };
  expect(tierOf({ metadata })).toStrictEqual({ name: "t", defaultAction: "deny" });
  expect(tierOf({ metadata, spec: { order: 0, defaultAction: "Pass" } })).toStrictEqual({
    name: "t",
    order: 0,
    defaultAction: "pass",
  });
});

test.each([
  [undefined, undefined],
  [0, 0],
  [2n ** 60n, 2 ** 60],
])("the order %p of a policy or tier is sorted as the number %p", (given, order) => {
  const spec = { order: given as number | undefined };
  expect(convert(spec).order).toBe(order);
  expect(tierOf({ metadata: { name: "t" }, spec }).order).toBe(order);
});
