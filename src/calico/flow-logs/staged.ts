// Calico's staged policies. Only flow logs read them, so they are never enforced.
import type * as networkingV1 from "../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { type Collection, collection } from "../../client/resources.ts";
import { type CalicoPolicy, calicoPolicy, calicoPolicyName } from "../felix/convert/calico.ts";
import { networkPolicy, networkPolicyName } from "../felix/convert/kubernetes.ts";
import type { Policy } from "../felix/model/types.ts";
import { GROUP, VERSION } from "../resources/policies.ts";

const KUBERNETES_KIND = "StagedKubernetesNetworkPolicy";

export const stagedKinds: readonly Collection[] = [
  collection(GROUP, VERSION, "stagednetworkpolicies", "StagedNetworkPolicy", "Namespaced"),
  collection(GROUP, VERSION, "stagedglobalnetworkpolicies", "StagedGlobalNetworkPolicy", "Cluster"),
  collection(GROUP, VERSION, "stagedkubernetesnetworkpolicies", KUBERNETES_KIND, "Namespaced"),
];

/** The name of the enforced policy that a staged policy would replace. */
export const enforcedPolicyName = (kind: string, object: KubeObject): string =>
  kind === KUBERNETES_KIND
    ? networkPolicyName(object as networkingV1.NetworkPolicy)
    : calicoPolicyName(object);

/**
 * Returns the staged policy, null for a staged deletion, or undefined for no change. Throws for an
 * invalid policy.
 */
export function stagedPolicy(kind: string, object: KubeObject): Policy | null | undefined {
  const { spec = {} } = object as { spec?: { stagedAction?: string } };
  if (spec.stagedAction === "Delete") return null;
  if (spec.stagedAction === "Ignore") return undefined;
  const withSpec = { ...object, spec };
  return kind === KUBERNETES_KIND
    ? networkPolicy(withSpec as networkingV1.NetworkPolicy)
    : calicoPolicy(withSpec as CalicoPolicy);
}
