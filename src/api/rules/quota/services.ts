// The quota evaluator for Services (k8s.io/kubernetes/pkg/quota/v1/evaluator/core/services.go).
import type * as core from "../../gen/core/v1.ts";
import type { Quantity } from "../../quantity.ts";
import { type Evaluator, quantityOne } from "./evaluator.ts";

const names = ["count/services", "services", "services.nodeports", "services.loadbalancers"];
const quantityOf = (n: number): Quantity => ({
  nano: BigInt(n) * quantityOne.nano,
  format: quantityOne.format,
});

/** Predicts the number of node ports, because they are allocated after quota admission. */
function nodePorts({ type, ports = [], allocateLoadBalancerNodePorts }: core.ServiceSpec): number {
  if (type !== "NodePort" && type !== "LoadBalancer") return 0;
  const countsOnlyExplicit = type === "LoadBalancer" && allocateLoadBalancerNodePorts === false;
  return countsOnlyExplicit ? ports.filter((p) => p.nodePort).length : ports.length;
}

export const services: Evaluator<core.Service> = {
  matchesResourceName: (name) => names.includes(name),
  usage: ({ spec }) =>
    new Map([
      ["count/services", quantityOne],
      ["services", quantityOne],
      ["services.nodeports", quantityOf(nodePorts(spec ?? {}))],
      ["services.loadbalancers", quantityOf(spec?.type === "LoadBalancer" ? 1 : 0)],
    ]),
  mayIncreaseUsage: (_next, _old, subresource) => !subresource,
};
