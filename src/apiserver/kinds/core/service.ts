// An update of a Service keeps the allocated values that it omits
// (pkg/registry/core/service/strategy.go, patchAllocatedValues).

import { deepEqual } from "../../../api/equal.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { isExternallyAccessible, needsHealthCheck } from "../../../api/kinds/core/service.ts";
import type { Strategy } from "../../registry/registry.ts";
import { needsNodePorts } from "../../services/port-plan.ts";

type Spec = core.ServiceSpec;

const allowsNodePorts = ({ type }: Spec) => type === "NodePort" || type === "LoadBalancer";

function keepAllocated(spec: Spec, before: Spec): void {
  if (spec.type !== "ExternalName" && before.type !== "ExternalName") {
    spec.clusterIP ||= before.clusterIP;
    if (!spec.clusterIPs?.length) spec.clusterIPs = before.clusterIPs;
    // An older client changed clusterIP without clusterIPs.
    if (
      spec.clusterIP &&
      spec.clusterIP !== before.clusterIP &&
      deepEqual(spec.clusterIPs, before.clusterIPs)
    )
      spec.clusterIPs = [spec.clusterIP];
  }
  const ports = spec.ports ?? [];
  const oldPorts = before.ports ?? [];
  if (needsNodePorts(spec) && needsNodePorts(before)) {
    const used = new Set(ports.map((p) => p.nodePort).filter(Boolean));
    for (const p of ports) {
      const oldPort = oldPorts.find((b) => b.name === p.name);
      if (!p.nodePort && oldPort?.nodePort && !used.has(oldPort.nodePort))
        p.nodePort = oldPort.nodePort;
    }
  }
  if (needsHealthCheck(spec) && needsHealthCheck(before))
    spec.healthCheckNodePort ??= before.healthCheckNodePort;
}

/**
 * Drops the fields that the new type does not allow, unless the client changed them too
 * (dropTypeDependentFields).
 */
function dropTypeDependent(spec: Spec, before: Spec): void {
  const drop = (field: keyof Spec, has: (s: Spec) => boolean) => {
    if (has(before) && !has(spec) && deepEqual(spec[field], before[field])) delete spec[field];
  };
  const isLoadBalancer = (s: Spec) => s.type === "LoadBalancer";
  for (const field of ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"] as const)
    drop(field, (s) => s.type !== "ExternalName");
  drop("externalTrafficPolicy", isExternallyAccessible);
  drop("allocateLoadBalancerNodePorts", isLoadBalancer);
  drop("loadBalancerClass", isLoadBalancer);
  drop("healthCheckNodePort", needsHealthCheck);
  const oldNodePorts = new Set(before.ports?.map(({ nodePort }) => nodePort));
  if (
    allowsNodePorts(before) &&
    !allowsNodePorts(spec) &&
    spec.ports?.every(({ nodePort }) => !nodePort || oldNodePorts.has(nodePort))
  )
    for (const port of spec.ports) delete port.nodePort;
}

export const service: Strategy<core.Service> = {
  prepareCreate(s) {
    s.status = { loadBalancer: {} };
  },
  prepareUpdate(next, old) {
    keepAllocated(next.spec, old.spec);
    dropTypeDependent(next.spec, old.spec);
    if (next.spec.type !== "LoadBalancer" && next.status?.loadBalancer?.ingress)
      next.status = { ...next.status, loadBalancer: {} };
  },
  allocationHook: ({ services }) => services,
};
