// Converts WorkloadEndpoints and Profiles to the calculation graph's model.

import { protocolOf } from "../../../api/rules/calico-values.ts";
import { formatAddress, parseAddress } from "../../../api/rules/ip.ts";
import type { Profile, WorkloadEndpoint } from "../../resources/workloads.ts";
import {
  type Member,
  NAMESPACE,
  ORCHESTRATOR,
  type Policy,
  profileTier,
  SERVICE_ACCOUNT,
} from "../model/types.ts";
import { type CalicoPolicy, calicoPolicy } from "./calico.ts";
import { ownLabels } from "./kubernetes.ts";

/** Also the label by which the policy selects its endpoints. No real label has a space. */
export const profilePolicyName = (profile: string): string => `Profile ${profile}`;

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
    ingress,
    egress,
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
  const labels = {
    ...ownLabels(metadata.labels),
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
