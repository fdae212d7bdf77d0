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
