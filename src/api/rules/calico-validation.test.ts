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

test("a rule without a protocol may have named ports, but no numbers", () => {
  const ingress = [["web"], ["web", "80:81"]].map((ports) => ({
    action: "Allow",
    destination: { ports },
  }));
  expect(fields("NetworkPolicy", { ingress })).toEqual(["spec.ingress[1].destination.ports"]);
});

const [v4, v6] = [["10.0.0.0/8"], ["fd00::/8"]];

test.each<[object, string | undefined]>([
  [{ source: { notNets: ["0.0.0.0/0"] } }, "source"],
  [{ source: { nets: v4, notNets: v6 } }, "source"],
  [{ ipVersion: 4, source: { notNets: v6 } }, "source"],
  [{ source: { nets: v4 }, destination: { nets: v6 } }, "destination"],
  [{ protocol: 0 }, "protocol"],
  [{ protocol: "TCP", destination: { ports: [0] } }, "destination.ports"],
  [{ destination: { services: { name: "db" } } }, "destination.services"],
  [{ destination: { services: { name: "db", namespace: "shop" } } }, undefined],
  [{ source: { nets: [...v4, ...v6] }, destination: { notNets: v6 } }, undefined],
  [{ source: { notNets: ["0.0.0.0/0", ...v6] } }, undefined],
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
