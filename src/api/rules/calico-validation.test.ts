import { expect, test } from "bun:test";
import { calicoValueErrors } from "./calico-validation.ts";

const object = (spec: object) => ({ metadata: {}, spec });
const fields = (kind: string, spec: object, old?: object): string[] =>
  calicoValueErrors(kind, object(spec), old && object(old)).map(({ field }) => field);

test("a failsafe port's net is a CIDR, or is empty", () => {
  const failsafeInboundHostPorts = ["", "192.0.2.0/24", "203.0.113/24"].map((net) => ({ net }));
  expect(fields("FelixConfiguration", { failsafeInboundHostPorts })).toEqual([
    "spec.failsafeInboundHostPorts[2].net",
  ]);
});

test("labels and annotations may have the names of fields", () => {
  const text = { selector: "(", net: "lab" };
  const spec = { labelsToApply: text, ingress: [{ metadata: { annotations: text } }] };
  expect(fields("Profile", spec)).toEqual([]);
});

test("an update may keep an invalid value, but not add one", () => {
  expect(fields("NetworkSet", { nets: ["1:::2", ":::"] }, { nets: [":::"] })).toEqual([
    "spec.nets[0]",
  ]);
});

const [ipv4, ipv6] = [["10.0.0.0/8"], ["fd00::/8"]];
const dualStack = [...ipv4, ...ipv6];
const MIXED = "rule contains both IPv4 and IPv6 CIDRs";
const OTHER_VERSION = "rule IP version doesn't match CIDR version";
const CATCH_ALL = "catch-all CIDR in negation creates logical contradiction (matches no traffic)";

test.each<[object, string, string]>([
  [{ source: { nets: ipv4, notNets: ipv6 } }, "source.notNets", MIXED],
  [{ source: { nets: ipv4 }, destination: { nets: ipv6 } }, "destination.nets", MIXED],
  [{ source: { notNets: ipv6 }, destination: { notNets: ipv4 } }, "destination.notNets", MIXED],
  [
    { source: { notNets: ["10.0.0.1"] }, destination: { nets: dualStack } },
    "source.notNets",
    MIXED,
  ],
  [{ source: { notNets: ["0.0.0.0/0"] } }, "source.notNets", CATCH_ALL],
  [{ destination: { notNets: ["0::/0"] } }, "destination.notNets", CATCH_ALL],
  [{ ipVersion: 6, source: { notNets: ipv4 } }, "source.notNets", OTHER_VERSION],
  [{ ipVersion: 4, destination: { nets: ipv6 } }, "destination.nets", OTHER_VERSION],
])("the CIDRs of %j are rejected in %s, unless they are stored", (match, field, detail) => {
  for (const kind of ["NetworkPolicy", "StagedGlobalNetworkPolicy", "Profile"])
    for (const action of ["Deny", "Allow"]) {
      const spec = { ingress: [{ action, ...match }] };
      expect(calicoValueErrors(kind, object(spec))).toMatchObject([
        { field: `spec.ingress[0].${field}`, message: expect.stringContaining(detail) },
      ]);
      expect(fields(kind, { ...spec, order: 1 }, spec)).toEqual([]);
    }
});

test.each<object>([
  { source: { nets: ["0.0.0.0/0"], notNets: ipv4 } },
  { source: { notNets: ipv6 } },
  { source: { nets: dualStack, notNets: ["10.0.0.1", "fd00::1"] } },
  { source: { nets: dualStack }, destination: { nets: ipv6, notNets: ["fd00::1"] } },
  { ipVersion: 4, source: { nets: dualStack, notNets: ["10.0.0.1"] } },
])("the CIDRs of %j are accepted", (match) => {
  expect(fields("NetworkPolicy", { ingress: [{ action: "Deny", ...match }] })).toEqual([]);
});

test("a rule without a protocol may have named ports, but no numbers", () => {
  const ingress = [["web"], ["web", "80:81"]].map((ports) => ({
    action: "Allow",
    destination: { ports },
  }));
  expect(fields("NetworkPolicy", { ingress })).toEqual(["spec.ingress[1].destination.ports"]);
});

test.each<[object, string | undefined]>([
  [{ protocol: 0 }, "protocol"],
  [{ protocol: "TCP", destination: { ports: [0] } }, "destination.ports"],
  [{ destination: { services: { name: "db" } } }, "destination.services"],
  [{ destination: { services: { name: "db", namespace: "shop" } } }, undefined],
  [{ protocol: "TCP", destination: { ports: ["0:1023"] } }, undefined],
])("a rule with %j that denies has an error in %p", (match, field) => {
  const spec = (action: string): object => ({ egress: [{ action, ...match }] });
  const kind = "GlobalNetworkPolicy";
  expect(fields(kind, spec("Deny"))).toEqual(field ? [`spec.egress[0].${field}`] : []);
  expect(fields(kind, spec("Deny"), spec("Deny"))).toEqual([]);
  expect(fields(kind, spec("Allow"))).toEqual([]);
});

test("a namespaced policy need not name the namespace of a Service", () => {
  const egress = [{ action: "Deny", destination: { services: { name: "db" } } }];
  expect(fields("NetworkPolicy", { egress })).toEqual([]);
});
