// Explains whether policies let one pod reach another, using the same graph as the dataplane.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import type * as networkingV1 from "../../api/gen/networking/v1.ts";
import { type Reachability, withoutVerdict } from "../../api/rules/connection.ts";
import { type Family, familyOf } from "../../api/rules/ip.ts";
import { badRequest } from "../../api/status.ts";
import { keyOf } from "../../client/resources.ts";
import type { ClusterNetworkPolicy } from "../resources/cluster-policy.ts";
import {
  type CalicoNetworkSet,
  type CalicoPolicy,
  type CalicoTier,
  calicoPolicy,
  networkSetMember,
  tierOf,
} from "./convert/calico.ts";
import { clusterNetworkPolicy } from "./convert/cluster-policy.ts";
import { type HostBackend, withHostBackends } from "./convert/host-backends.ts";
import {
  memberOfPod,
  namespaceLabels,
  networkPolicy,
  podAddresses,
  serviceAccountLabelsOf,
} from "./convert/kubernetes.ts";
import { memberOfSlice } from "./convert/services.ts";
import { Graph } from "./graph/graph.ts";
import { type Verdict, verdicts } from "./graph/verdict.ts";
import type { Direction, Member } from "./model/types.ts";

/**
 * The objects that affect the result. The optional lists hold custom resources, whose CRDs may not
 * be installed.
 */
export interface PolicyObjects {
  namespaces: readonly coreV1.Namespace[];
  serviceAccounts: readonly coreV1.ServiceAccount[];
  endpointSlices: readonly discoveryV1.EndpointSlice[];
  networkPolicies: readonly networkingV1.NetworkPolicy[];
  policies?: readonly CalicoPolicy[];
  clusterPolicies?: readonly ClusterNetworkPolicy[];
  tiers?: readonly CalicoTier[];
  networkSets?: readonly CalicoNetworkSet[];
  /** Processes that policies treat as pods. */
  hostBackends?: readonly HostBackend[];
}

export interface ReachQuery {
  from: coreV1.Pod;
  /** The destination: a pod, or an IP address. */
  to: coreV1.Pod | string;
  /** Chooses among the addresses of a destination pod. Default: its first. */
  family?: Family;
  protocol: number;
  port: number;
  /** Set if the connection leaves the source's node with the node's address. */
  isMasqueraded?: boolean;
  /** Set if another node than the source's translates the destination, as for its node port. */
  via?: { node: string; address: string; port: number };
}

export function explainVerdict(verdict: Verdict | undefined): string {
  if (!verdict) return "policies do not apply to it";
  const { allowed, matchedRule, endOfTier } = verdict;
  if (matchedRule?.rule.action === "pass")
    return `${matchedRule.policy.name}, ${matchedRule.rule.path} passes it, and no later rule denies it`;
  if (matchedRule)
    return `${matchedRule.policy.name}, ${matchedRule.rule.path} ${allowed ? "allows" : "denies"} it`;
  if (!endOfTier) return "no policy selects it";
  const names = endOfTier.policies.map((p) => p.name).join(", ");
  return allowed
    ? `no rule of ${names} matches, and tier ${endOfTier.tier.name} passes it`
    : `no rule of ${names} allows it`;
}

export interface PolicyGraph {
  readonly graph: Graph;
  /**
   * Adds or replaces an endpoint, and returns its address, if possible of this family.
   * @throws {StatusError} if the pod has no IP address yet
   */
  addPod(pod: coreV1.Pod, family?: Family): string;
}

export function policyGraph(objects: PolicyObjects): PolicyGraph {
  const graph = new Graph();
  const namespaces = new Map(objects.namespaces.map((each) => [each.metadata.name, each]));
  const accounts = new Map(objects.serviceAccounts.map((each) => [keyOf(each), each]));
  const inherited = (namespace: string, account?: string) => {
    const labels = namespaces.get(namespace)?.metadata.labels;
    const found = accounts.get(`${namespace}/${account}`);
    return [
      namespaceLabels(namespace, labels),
      ...(account ? [serviceAccountLabelsOf(account, found?.metadata.labels)] : []),
    ];
  };
  const addPod = (pod: coreV1.Pod, family?: Family): string => {
    const { namespace } = pod.metadata;
    const { hostIP, hostIPs = [] } = pod.status ?? {};
    const addresses = pod.spec.hostNetwork
      ? [hostIP, ...hostIPs.map(({ ip }) => ip)]
      : podAddresses(pod);
    const address = addresses.find((one) => one && familyOf(one) === family) ?? addresses[0];
    if (!address)
      throw badRequest(
        `pod ${keyOf(pod)} has no address: it is ${pod.status?.phase ?? "not started"}`,
      );
    const member: Member | undefined = memberOfPod(
      pod,
      inherited(namespace!, pod.spec.serviceAccountName || "default"),
    );
    graph.setMember(`pod ${keyOf(pod)}`, member, true);
    return address;
  };
  for (const tier of objects.tiers ?? []) graph.setTier(tier.metadata.name!, tierOf(tier));
  for (const set of objects.networkSets ?? []) {
    const { namespace } = set.metadata;
    graph.setMember(
      `${namespace ? "" : "Global"}NetworkSet ${keyOf(set)}`,
      networkSetMember(set, namespace ? inherited(namespace) : []),
    );
  }
  for (const slice of objects.endpointSlices)
    graph.setMember(`slice ${keyOf(slice)}`, memberOfSlice(slice));
  for (const policy of [
    ...objects.networkPolicies.map(networkPolicy),
    ...(objects.policies ?? []).map(calicoPolicy),
    ...(objects.clusterPolicies ?? []).map((policy) => clusterNetworkPolicy(policy)),
  ])
    graph.setPolicy(policy.name, withHostBackends(policy, objects.hostBackends ?? []));
  return { graph, addPod };
}

const nodeAddressOf = ({ status }: coreV1.Pod, family: Family): string | undefined =>
  status?.hostIPs?.find(({ ip }) => ip && familyOf(ip) === family)?.ip;

/** The source's node sees the dialed address, and the destination sees what arrives from `via`. */
function evaluateThroughNode(
  graph: Graph,
  flow: Parameters<typeof verdicts>[1],
  { from, to }: ReachQuery,
  via: NonNullable<ReachQuery["via"]>,
): Reachability {
  const dialed = { ...flow, destination: via.address, destinationPort: via.port };
  const { egress } = verdicts(graph, dialed);
  const isOnThatNode = typeof to !== "string" && to.spec.nodeName === via.node;
  // Whether a pod's traffic to another node is masqueraded depends on the pod network.
  const sources = isOnThatNode
    ? [flow.source, nodeAddressOf(from, flow.family) ?? flow.source]
    : [via.address];
  const ingress = sources.map((source) => verdicts(graph, { ...flow, source }).ingress);
  const admitted = ingress.map((verdict) => verdict?.allowed ?? true);
  const mayLeave = egress?.allowed ?? true;
  const result = {
    allowed: mayLeave && admitted[0]!,
    egress: explainVerdict(egress),
    ingress:
      explainVerdict(ingress[0]) +
      (isOnThatNode ? "" : ` (from the node's address ${via.address})`),
  };
  return mayLeave && new Set(admitted).size > 1
    ? withoutVerdict(
        result,
        `policies admit only one of ${sources.join(" and ")}, and the pod network decides which is the source`,
      )
    : result;
}

/** @throws {StatusError} if a pod has no IP address yet */
export function evaluateReachability(query: ReachQuery, objects: PolicyObjects): Reachability {
  const { from, to, family: wanted, protocol, port, isMasqueraded } = query;
  const { graph, addPod } = policyGraph(objects);
  const source = addPod(from, typeof to === "string" ? familyOf(to) : wanted);
  const destination = typeof to === "string" ? to : addPod(to, wanted);
  const family = familyOf(destination);
  // A pod is always reachable from its node and from itself.
  const isFromOwnNode =
    typeof to !== "string" && from.spec.hostNetwork && from.spec.nodeName === to.spec.nodeName;
  const isSelf = source === destination;
  const flow = { family, protocol, source, destination, destinationPort: port };
  if (query.via) return evaluateThroughNode(graph, flow, query, query.via);
  const results = verdicts(graph, flow);
  // On the source's own node, policies apply before the address changes.
  const nodeAddress =
    isMasqueraded && typeof to !== "string" && from.spec.nodeName !== to.spec.nodeName
      ? nodeAddressOf(from, family)
      : undefined;
  if (nodeAddress) results.ingress = verdicts(graph, { ...flow, source: nodeAddress }).ingress;
  const verdictFor = (direction: Direction): Verdict | undefined =>
    isFromOwnNode && direction === "ingress" ? { allowed: true } : results[direction];
  const explain = (direction: Direction): string => {
    if (isSelf) return "a pod always reaches itself";
    if (isFromOwnNode && direction === "ingress") return "a node always reaches its own pods";
    return explainVerdict(verdictFor(direction));
  };
  return {
    allowed: (verdictFor("egress")?.allowed ?? true) && (verdictFor("ingress")?.allowed ?? true),
    egress: explain("egress"),
    ingress: explain("ingress") + (nodeAddress ? ` (from the node's address ${nodeAddress})` : ""),
  };
}
