// Decides when a ServiceCIDR is ready, and when it can be deleted
// (k8s.io/kubernetes/pkg/controller/servicecidrs).

import type * as metaV1 from "../../api/gen/meta/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import {
  contains,
  isSubnetOf,
  type Network,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";

export const FINALIZER = "networking.k8s.io/service-cidr-finalizer";
/** Milliseconds for every API server to see the deletion and stop allocating from the CIDR. */
export const DELETION_GRACE_PERIOD = 10_000;

type Cidr = networking.ServiceCIDR;
type Condition = Omit<metaV1.Condition, "lastTransitionTime">;

const ready: Condition = {
  type: "Ready",
  status: "True",
  reason: "",
  message: "Kubernetes Service CIDR is ready",
};
const terminating: Condition = {
  type: "Ready",
  status: "False",
  reason: "Terminating",
  message:
    "There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR",
};

export type Action =
  | { readonly do: "protect" | "release" | "nothing" }
  | { readonly do: "report"; readonly condition: Condition }
  | { readonly do: "wait"; readonly milliseconds: number };

const networksOf = ({ spec }: Cidr): Network[] => (spec?.cidrs ?? []).map(parseNetwork);

/** Whether deleting the CIDR would leave an allocated address outside all ServiceCIDRs. */
function isNeeded(cidr: Cidr, others: readonly Cidr[], addresses: Iterable<string>): boolean {
  const networks = networksOf(cidr);
  const otherNetworks = others.flatMap(networksOf);
  if (networks.every((network) => otherNetworks.some((other) => isSubnetOf(network, other))))
    return false;
  for (const text of addresses) {
    const address = parseAddress(text);
    if (
      address &&
      networks.some((n) => contains(n, address)) &&
      !otherNetworks.some((n) => contains(n, address))
    )
      return true;
  }
  return false;
}

/**
 * @param addresses The allocated IP addresses.
 * @param now Milliseconds since the epoch.
 */
export function nextAction(
  cidr: Cidr,
  all: Iterable<Cidr>,
  addresses: Iterable<string>,
  now: number,
): Action {
  const { deletionTimestamp, finalizers = [] } = cidr.metadata;
  const report = (condition: Condition): Action => {
    const current = cidr.status?.conditions?.find((c) => c.type === condition.type);
    const isUpToDate =
      current &&
      (["status", "reason", "message"] as const).every((key) => current[key] === condition[key]);
    return isUpToDate ? { do: "nothing" } : { do: "report", condition };
  };
  if (!deletionTimestamp) return finalizers.includes(FINALIZER) ? report(ready) : { do: "protect" };
  const others = [...all].filter((other) => other.metadata.name !== cidr.metadata.name);
  if (isNeeded(cidr, others, addresses)) return report(terminating);
  const left = Date.parse(deletionTimestamp) + DELETION_GRACE_PERIOD - now;
  if (left > 0) return { do: "wait", milliseconds: left };
  return { do: finalizers.includes(FINALIZER) ? "release" : "nothing" };
}
