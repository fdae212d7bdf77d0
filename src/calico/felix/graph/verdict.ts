// Evaluates policies for one connection directly on the graph. Reachability queries, flow logs and
// conntrack cleanup use it.

import { matches } from "../../../api/rules/calico-selector.ts";
import type { PortMatch } from "../../../api/rules/calico-values.ts";
import { type Address, contains, type Family, parseAddress } from "../../../api/rules/ip.ts";
import type {
  Direction,
  EntityMatch,
  IcmpMatch,
  Member,
  Policy,
  Rule,
  Tier,
} from "../model/types.ts";
import type { Graph, TierPolicies } from "./graph.ts";

export interface Flow {
  readonly family: Family;
  /** The IP protocol number. */
  readonly protocol: number;
  readonly source: string;
  readonly sourcePort?: number;
  /** The address after DNAT. */
  readonly destination: string;
  readonly destinationPort?: number;
  readonly icmp?: IcmpMatch;
}

/** The decision at one end of a connection. */
export interface Verdict {
  readonly allowed: boolean;
  /** The rule that decided. */
  readonly matchedRule?: { readonly policy: Policy; readonly rule: Rule };
  /**
   * Set if no rule matched: the tier whose default action decided the verdict, and the policies
   * that were evaluated in it.
   */
  readonly endOfTier?: { readonly tier: Tier; readonly policies: readonly Policy[] };
}

export interface FlowEndpoint {
  readonly address: string;
  readonly parsed: Address;
  readonly port: number | undefined;
  readonly members: readonly Member[];
}

const portMatches = (
  port: PortMatch,
  { port: number, members, address }: FlowEndpoint,
  protocol: number,
): boolean =>
  typeof port === "string"
    ? members.some(
        (m) =>
          m.addresses.includes(address) &&
          m.ports?.some((p) => p.name === port && p.protocol === protocol && p.port === number),
      )
    : number !== undefined && port.first <= number && number <= port.last;

export function entityMatches(
  entity: EntityMatch | undefined,
  end: FlowEndpoint,
  protocol: number,
): boolean {
  if (!entity) return true;
  const { nets, notNets, selector, notSelector, ports, notPorts } = entity;
  const selected = selector
    ? { ...end, members: end.members.filter((m) => matches(selector, m.labels)) }
    : end;
  return (
    (!nets || nets.some((n) => contains(n, end.parsed))) &&
    !notNets?.some((n) => contains(n, end.parsed)) &&
    (!selector || selected.members.length > 0) &&
    !(notSelector && end.members.some((m) => matches(notSelector, m.labels))) &&
    (!ports || ports.some((p) => portMatches(p, selected, protocol))) &&
    !notPorts?.some((p) => portMatches(p, selected, protocol))
  );
}

const icmpMatches = (wanted: IcmpMatch, icmp: IcmpMatch | undefined): boolean =>
  icmp !== undefined &&
  (wanted.type === undefined || wanted.type === icmp.type) &&
  (wanted.code === undefined || wanted.code === icmp.code);

const ruleMatches = (
  rule: Rule,
  flow: Flow,
  source: FlowEndpoint,
  destination: FlowEndpoint,
): boolean =>
  (rule.family === undefined || rule.family === flow.family) &&
  (rule.protocol === undefined || rule.protocol === flow.protocol) &&
  rule.notProtocol !== flow.protocol &&
  (!rule.icmp || icmpMatches(rule.icmp, flow.icmp)) &&
  !(rule.notIcmp?.type !== undefined && icmpMatches(rule.notIcmp, flow.icmp)) &&
  entityMatches(rule.source, source, flow.protocol) &&
  entityMatches(rule.destination, destination, flow.protocol);

function decide(
  tiers: readonly TierPolicies[],
  direction: Direction,
  flow: Flow,
  source: FlowEndpoint,
  destination: FlowEndpoint,
): Verdict {
  let last: Verdict = { allowed: true };
  next: for (const { tier, policies } of tiers) {
    for (const policy of policies)
      for (const rule of policy[direction]!) {
        if (rule.action === "log" || !ruleMatches(rule, flow, source, destination)) continue;
        last = { allowed: rule.action !== "deny", matchedRule: { policy, rule } };
        if (rule.action === "pass") continue next;
        return last;
      }
    last = { allowed: tier.defaultAction === "pass", endOfTier: { tier, policies } };
    if (!last.allowed) return last;
  }
  return last;
}

/** Returns the verdicts of the local endpoints at both ends. A pod can always reach itself. */
export function verdicts(graph: Graph, flow: Flow): Partial<Record<Direction, Verdict>> {
  const end = (address: string, port: number | undefined): FlowEndpoint => ({
    address,
    parsed: parseAddress(address)!,
    port,
    members: graph.membersAt(address),
  });
  const [source, destination] = [
    end(flow.source, flow.sourcePort),
    end(flow.destination, flow.destinationPort),
  ];
  const isSelf = flow.source === flow.destination;
  const found: Partial<Record<Direction, Verdict>> = {};
  for (const [direction, { address }] of [
    ["egress", source],
    ["ingress", destination],
  ] as const) {
    const applied = graph.endpointAt(address);
    if (applied)
      found[direction] = isSelf
        ? { allowed: true }
        : decide(applied[direction], direction, flow, source, destination);
  }
  return found;
}

export const isAllowed = (graph: Graph, flow: Flow): boolean =>
  Object.values(verdicts(graph, flow)).every((v) => v.allowed);
