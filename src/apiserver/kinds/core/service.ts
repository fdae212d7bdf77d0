// What an update of a Service leaves out is what was allocated for it before
// (pkg/registry/core/service/strategy.go, patchAllocatedValues).

import type * as core from "../../../api/gen/core/v1.ts";
import type { Strategy } from "../../registry/registry.ts";
import { wantsPorts } from "../../services/port-plan.ts";

type Spec = core.ServiceSpec;

const hasPorts = ({ type }: Spec) => type === "NodePort" || type === "LoadBalancer";

function keepAllocated(spec: Spec, before: Spec): void {
  if (spec.type !== "ExternalName" && before.type !== "ExternalName") {
    spec.clusterIP ||= before.clusterIP;
    if (!spec.clusterIPs?.length && spec.clusterIP === before.clusterIP) spec.clusterIPs = before.clusterIPs;
    spec.ipFamilies ??= before.ipFamilies;
    spec.ipFamilyPolicy ??= before.ipFamilyPolicy;
  }
  const ports = spec.ports ?? [];
  const had = before.ports ?? [];
  if (wantsPorts(spec) && wantsPorts(before)) {
    const used = new Set(ports.map((p) => p.nodePort).filter(Boolean));
    for (const p of ports) {
      const same = had.find((b) => b.name === p.name);
      if (!p.nodePort && same?.nodePort && !used.has(same.nodePort)) p.nodePort = same.nodePort;
    }
  }
  // A type that has no node ports drops those it had, unless the client changed them too.
  if (!hasPorts(spec) && hasPorts(before)) for (const p of ports) if (had.some((b) => b.nodePort === p.nodePort)) delete p.nodePort;
  if (before.type !== "ExternalName" && spec.type === "ExternalName" && spec.clusterIP === before.clusterIP) {
    delete spec.clusterIP;
    delete spec.clusterIPs;
  }
  if (spec.type === "LoadBalancer" && before.type === "LoadBalancer") spec.healthCheckNodePort ??= before.healthCheckNodePort;
}

/** Fields that a type can't have go with the old type, unless the client changed them too (dropTypeDependentFields). */
function dropTypeDependent(spec: Spec, before: Spec): void {
  const drop = (field: keyof Spec, has: (s: Spec) => boolean) => {
    if (has(before) && !has(spec) && spec[field] === before[field]) delete spec[field];
  };
  const balancer = (s: Spec) => s.type === "LoadBalancer";
  drop("externalTrafficPolicy", (s) => hasPorts(s) || (s.externalIPs ?? []).length > 0);
  drop("allocateLoadBalancerNodePorts", balancer);
  drop("loadBalancerClass", balancer);
  drop("healthCheckNodePort", (s) => balancer(s) && s.externalTrafficPolicy === "Local");
  if (spec.type === "ExternalName" && before.type !== "ExternalName") delete spec.internalTrafficPolicy;
}

export const service: Strategy<core.Service> = {
  prepareCreate(s) {
    s.status = { loadBalancer: {} };
  },
  prepareUpdate(next, old) {
    keepAllocated(next.spec, old.spec);
    dropTypeDependent(next.spec, old.spec);
    if (next.spec.type !== "LoadBalancer" && next.status?.loadBalancer?.ingress) next.status = { ...next.status, loadBalancer: {} };
  },
  hook: ({ services }) => services,
};
