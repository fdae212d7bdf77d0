import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { formatAddress, parseAddress } from "../../api/rules/ip.ts";
import type { IpPool } from "../ipam/model/resources.ts";
import { type AssignmentContext, isManagedByCalico, planLoadBalancer } from "./load-balancers.ts";

const pool = (name: string, cidr: string, overrides: Partial<IpPool["spec"]> = {}): IpPool => ({
  metadata: { name },
  spec: { cidr, allowedUses: ["LoadBalancer"], ...overrides },
});
const pods = pool("pods", "10.244.0.0/16", { allowedUses: ["Workload"] });
const manual = pool("manual", "198.51.100.0/24", { assignmentMode: "Manual" });
const red = pool("red", "203.0.113.0/24", { namespaceSelector: "color == 'red'" });
const pools = [pods, pool("auto", "192.0.2.0/24"), manual, red, pool("six", "2001:db8::/64")];

interface Case extends Partial<AssignmentContext> {
  /** The Service's annotations, with the prefix omitted from their keys. */
  annotations?: Record<string, string>;
  spec?: coreV1.ServiceSpec;
  held?: string[];
  /** Defaults to `held`. */
  ingress?: string[];
}

function outcome({
  annotations = {},
  spec,
  held = [],
  ingress = held,
  ...overrides
}: Case): string {
  const service: coreV1.Service = {
    metadata: {
      annotations: Object.fromEntries(
        Object.entries(annotations).map(([key, value]) => [`projectcalico.org/${key}`, value]),
      ),
    },
    spec: { type: "LoadBalancer", ipFamilies: ["IPv4"], ...spec },
    status: { loadBalancer: { ingress: ingress.map((ip) => ({ ip })) } },
  };
  const context: AssignmentContext = {
    assignIPs: "AllServices",
    pools,
    namespaceLabels: {},
    ...overrides,
  };
  const addresses = held.map((ip) => parseAddress(ip)!);
  const { isManaged, keep, assign, problem } = planLoadBalancer(service, addresses, context);
  // Otherwise both controllers, or neither, would serve a new Service.
  if (ingress.length === 0 && !problem)
    expect(isManagedByCalico(service, context)).toBe(assign.length > 0);
  return [
    ...(isManaged ? [] : ["unmanaged"]),
    ...keep.map((address) => `keep ${formatAddress(address)}`),
    ...assign.map(
      (request) =>
        `assign ${"address" in request ? formatAddress(request.address) : request.pools}`,
    ),
    ...(problem ? ["problem"] : []),
  ].join("; ");
}

const calico = { loadBalancerClass: "calico" };
const dual: coreV1.ServiceSpec = { ipFamilies: ["IPv4", "IPv6"] };

test.each<[Case, string]>([
  [{}, "assign auto"],
  [{ namespaceLabels: { color: "red" } }, "assign auto,red"],
  [{ spec: dual, held: ["192.0.2.1"] }, "keep 192.0.2.1; assign six"],
  [{ held: ["192.0.2.1", "192.0.2.2", "2001:db8::1"] }, "keep 192.0.2.1"],
  [{ spec: { type: "ClusterIP" }, held: ["192.0.2.1"] }, "unmanaged"],
  [{ spec: { loadBalancerClass: "other" }, annotations: { ipv4pools: '["auto"]' } }, "unmanaged"],
  [{ assignIPs: "RequestedServicesOnly" }, "unmanaged"],
  [{ assignIPs: "RequestedServicesOnly", spec: calico }, "assign auto"],
  [
    {
      assignIPs: "RequestedServicesOnly",
      annotations: { ipv4pools: '["198.51.100.0/24", "red"]' },
    },
    "assign manual,red",
  ],
  [{ ingress: ["10.96.255.254"] }, "unmanaged"],
  [{ ingress: ["10.96.255.254"], annotations: { ipv4pools: '["auto"]' } }, "assign auto"],
  [
    { annotations: { ipv4pools: '["manual"]' }, spec: dual, held: ["192.0.2.1", "2001:db8::1"] },
    "keep 2001:db8::1; assign manual",
  ],
  [{ held: ["198.51.100.1"] }, "assign auto"],
  [
    { annotations: { loadBalancerIPs: '["198.51.100.7"]' }, held: ["192.0.2.1"] },
    "assign 198.51.100.7",
  ],
  [
    { annotations: { loadBalancerIPs: '["198.51.100.7"]' }, held: ["198.51.100.7"] },
    "keep 198.51.100.7",
  ],
  [
    { pools: [pool("off", "192.0.2.0/24", { disabled: true })], held: ["192.0.2.1"] },
    "keep 192.0.2.1",
  ],
  [{ annotations: { loadBalancerIPs: '["2001:db8::1", "192.0.2.7"]' } }, "assign 192.0.2.7"],
  [{ annotations: { loadBalancerIPs: "[]" } }, "assign auto"],
  [{ annotations: { loadBalancerIPs: "null", ipv4pools: "[]" } }, "assign auto"],
  [{ pools: [manual] }, ""],
  [{ pools: [manual], spec: calico }, "problem"],
  [{ pools: [pods], held: ["192.0.2.1"] }, "unmanaged"],
  [{ pools: [pods], spec: calico }, "unmanaged; problem"],
])("a Service with %j: %p", (given, expected) => {
  expect(outcome(given)).toBe(expected);
});

test.each<[Record<string, string>, string]>([
  [{ loadBalancerIPs: "192.0.2.1" }, "must be a JSON list"],
  [{ ipv4pools: "[1]" }, "must be a JSON list"],
  [{ loadBalancerIPs: '["2001:db8::1"]' }, "2001:db8::1 is not an IPv4 address"],
  [{ loadBalancerIPs: '["192.0.2.1", "192.0.2.2"]' }, "only one address of each IP family"],
  [{ loadBalancerIPs: '["10.244.0.9"]' }, "10.244.0.9 is in no IPPool"],
  [{ ipv4pools: '["pods"]' }, "pods is not an IPv4 IPPool"],
  [{ ipv4pools: '["six"]' }, "six is not an IPv4 IPPool"],
])("the annotation %j is rejected", (annotations, message) => {
  expect(() => outcome({ annotations })).toThrow(message);
});
