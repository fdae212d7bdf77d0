import { expect, test } from "bun:test";
import type * as discovery from "../../../api/gen/discovery/v1.ts";
import { parseNetwork } from "../../../api/rules/ip.ts";
import type { Policy, Rule } from "../model/types.ts";
import { hostBackendsOf, withHostBackends } from "./host-backends.ts";

const UDP = 17;
const slice = (
  addressType: discovery.EndpointSlice["addressType"],
  address: string,
  kind?: string,
): discovery.EndpointSlice => ({
  metadata: {},
  addressType,
  endpoints: [{ addresses: [address], targetRef: { kind } }],
  ports: [
    { name: "dns", port: 5353, protocol: "UDP" },
    { name: "other", port: 1 },
    { name: "dns" },
  ],
});
const backendsOf = (...slices: discovery.EndpointSlice[]) =>
  hostBackendsOf({ metadata: {}, spec: { ports: [{ name: "dns", port: 53 }] } }, slices, []);

test("a Service's host backends are its addresses without a pod, also beside a slice of names", () => {
  expect(
    backendsOf(
      slice("FQDN", "dns.test"),
      slice("IPv4", "10.0.0.9", "Pod"),
      slice("IPv4", "10.0.0.1"),
      slice("IPv6", "fd00::1"),
    ),
  ).toMatchObject([{ address: "10.0.0.1" }, { address: "fd00::1" }]);
});

test("a backend has the Service's port of the same name", () => {
  const spec = {
    ports: [
      { name: "metrics", port: 9153 },
      { name: "dns", port: 53 },
    ],
  };
  expect(hostBackendsOf({ metadata: {}, spec }, [slice("IPv4", "10.0.0.1")], [])).toMatchObject([
    { protocol: UDP, port: 53, targetPort: 5353 },
  ]);
});

test.each<[Partial<Rule>, boolean]>([
  [{}, true],
  [{ protocol: UDP, destination: { ports: [{ first: 53, last: 53 }] } }, true],
  [{ protocol: 6 }, false],
  [{ notProtocol: UDP }, false],
  [{ destination: { ports: [{ first: 80, last: 80 }] } }, false],
])("the egress rule %j also covers the backend's own port: %p", (fields, isCovered) => {
  const rule = { source: {}, destination: {}, ...fields } as Rule;
  const { egress } = withHostBackends(
    { egress: [rule] } as unknown as Policy,
    backendsOf(slice("IPv4", "10.0.0.1")),
  );
  const destination = { nets: [parseNetwork("10.0.0.1/32")], ports: [{ first: 5353, last: 5353 }] };
  expect(egress).toEqual(isCovered ? [{ ...rule, protocol: UDP, destination }, rule] : [rule]);
});
