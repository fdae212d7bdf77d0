// Converts ClusterNetworkPolicies. The Admin tier comes before all other policies, and Baseline
// after them.
import type { KubeObject } from "../../../api/object.ts";
import { and, fromLabelSelector } from "../../../api/rules/calico-selector.ts";
import { type PortMatch, protocols } from "../../../api/rules/calico-values.ts";
import { parseNetwork } from "../../../api/rules/ip.ts";
import type {
  ClusterNetworkPolicy,
  ClusterPolicyPeer,
  ClusterPolicyProtocol,
  ClusterPolicyRule,
  DestinationPort,
} from "../../resources/cluster-policy.ts";
import {
  type Action,
  ADMIN_TIER,
  BASELINE_TIER,
  type Direction,
  type EntityMatch,
  NAMESPACE_PREFIX,
  type Policy,
  type Rule,
} from "../model/types.ts";
import { allPods } from "./kubernetes.ts";

const actions: Readonly<Record<ClusterPolicyRule["action"], Action>> = {
  Accept: "allow",
  Deny: "deny",
  Pass: "pass",
};

/**
 * Throws a RangeError for an unknown kind of peer, because ignoring it would change the rule's
 * meaning.
 */
function peerMatch(peer: ClusterPolicyPeer): EntityMatch {
  if (peer.networks) return { nets: peer.networks.map(parseNetwork) };
  const [kind] = Object.keys(peer);
  if (!peer.namespaces && !peer.pods)
    throw new RangeError(`peers by ${JSON.stringify(kind ?? "nothing")} are not supported`);
  const { namespaceSelector = peer.namespaces, podSelector } = peer.pods ?? {};
  return {
    selector: and(
      allPods,
      namespaceSelector && fromLabelSelector(namespaceSelector, NAMESPACE_PREFIX),
      podSelector && fromLabelSelector(podSelector),
    ),
  };
}

const portMatch = ({ number, range }: DestinationPort): PortMatch =>
  range ? { first: range.start, last: range.end } : { first: number!, last: number! };

function portsOf({
  destinationNamedPort: name,
  ...byProtocol
}: ClusterPolicyProtocol): { protocol: number; ports?: PortMatch[] }[] {
  // A named port can have any protocol.
  if (name)
    return ["tcp", "udp", "sctp"].map((protocol) => ({
      protocol: protocols[protocol]!,
      ports: [name],
    }));
  return Object.entries(byProtocol).map(([protocol, match]) => ({
    protocol: protocols[protocol]!,
    ...(match.destinationPort ? { ports: [portMatch(match.destinationPort)] } : {}),
  }));
}

function rulesOf(
  rule: ClusterPolicyRule,
  peers: readonly ClusterPolicyPeer[],
  direction: Direction,
  path: string,
): Rule[] {
  const byProtocol = rule.protocols ? rule.protocols.flatMap(portsOf) : [undefined];
  return peers.map(peerMatch).flatMap((peer) =>
    byProtocol.map((entry): Rule => {
      const destinationPorts: EntityMatch | undefined = entry?.ports && { ports: entry.ports };
      const entityMatches =
        direction === "ingress"
          ? { source: peer, ...(destinationPorts ? { destination: destinationPorts } : {}) }
          : { destination: { ...peer, ...destinationPorts } };
      return {
        action: actions[rule.action],
        ...(entry ? { protocol: entry.protocol } : {}),
        ...entityMatches,
        path,
      };
    }),
  );
}

export const clusterPolicyName = ({ metadata }: KubeObject): string =>
  `ClusterNetworkPolicy ${metadata.name}`;

export function clusterNetworkPolicy(policy: ClusterNetworkPolicy): Policy {
  const { tier, priority, subject, ingress = [], egress = [] } = policy.spec;
  return {
    name: clusterPolicyName(policy),
    tier: tier === "Admin" ? ADMIN_TIER : BASELINE_TIER,
    order: priority,
    selector: peerMatch(subject).selector!,
    ...(ingress.length > 0
      ? { ingress: ingress.flatMap((r, i) => rulesOf(r, r.from, "ingress", `spec.ingress[${i}]`)) }
      : {}),
    ...(egress.length > 0
      ? { egress: egress.flatMap((r, i) => rulesOf(r, r.to, "egress", `spec.egress[${i}]`)) }
      : {}),
  };
}
