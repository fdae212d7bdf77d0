// Converts WorkloadEndpoints and Profiles to the calculation graph's model.

import { protocolOf } from "../../../api/rules/calico-values.ts";
import { formatAddress, parseAddress } from "../../../api/rules/ip.ts";
import type { Profile, WorkloadEndpoint } from "../../resources/workloads.ts";
import {
  type Member,
  NAMESPACE,
  NAMESPACE_PREFIX,
  ORCHESTRATOR,
  type Policy,
  profileTier,
  type Rule,
  SERVICE_ACCOUNT,
  SERVICE_ACCOUNT_PREFIX,
} from "../model/types.ts";
import { type CalicoPolicy, calicoPolicy } from "./calico.ts";

/** Also the label by which the policy selects its endpoints. No real label has a space. */
export const profilePolicyName = (profile: string): string => `Profile ${profile}`;

/** There is no tier after the profiles to pass to. */
const withoutPass = (rule: Rule): Rule =>
  rule.action === "pass" ? { ...rule, action: "deny" } : rule;

/** Throws like calicoPolicy(). */
export function profilePolicy({ metadata, spec }: Profile): Policy {
  const { ingress = [], egress = [] } = calicoPolicy({
    metadata,
    spec: { ingress: spec?.ingress, egress: spec?.egress },
  } as CalicoPolicy);
  const name = profilePolicyName(metadata.name!);
  return {
    name,
    tier: profileTier.name,
    selector: { op: "in", key: name, values: [""] },
    ingress: ingress.map(withoutPass),
    egress: egress.map(withoutPass),
  };
}

/**
 * Gives an endpoint the labels and rules of its profiles. As upstream, a missing profile denies what
 * those before it have not allowed.
 */
export function withProfiles(member: Member, profiles: readonly (Profile | undefined)[]): Member {
  const missing = profiles.indexOf(undefined);
  const names = profiles
    .slice(0, missing < 0 ? undefined : missing)
    .map((profile) => profilePolicyName(profile!.metadata.name!));
  const inherited = profiles.map((profile) => profile?.spec?.labelsToApply ?? {});
  return {
    ...member,
    labels: [...member.labels, ...inherited, Object.fromEntries(names.map((name) => [name, ""]))],
    profiles: names,
  };
}

export const endpointAddresses = ({ spec }: WorkloadEndpoint): string[] =>
  (spec.ipNetworks ?? [])
    .flatMap((cidr) => parseAddress(cidr.split("/")[0]!) ?? [])
    .map(formatAddress);

/** Throws a RangeError for an invalid protocol. */
export function workloadMember(endpoint: WorkloadEndpoint): Member {
  const { metadata, spec } = endpoint;
  // A pod must not pass for one of another namespace or ServiceAccount by its own labels.
  const own = Object.entries(metadata.labels ?? {}).filter(
    ([key]) => !key.startsWith(NAMESPACE_PREFIX) && !key.startsWith(SERVICE_ACCOUNT_PREFIX),
  );
  const labels = {
    ...Object.fromEntries(own),
    [NAMESPACE]: metadata.namespace!,
    [ORCHESTRATOR]: spec.orchestrator,
    ...(spec.serviceAccountName ? { [SERVICE_ACCOUNT]: spec.serviceAccountName } : {}),
  };
  return {
    labels: [labels],
    addresses: endpointAddresses(endpoint),
    interfaceName: spec.interfaceName,
    ports: (spec.ports ?? []).flatMap(({ name, protocol, port }) =>
      name ? [{ name, protocol: protocolOf(protocol), port }] : [],
    ),
  };
}
