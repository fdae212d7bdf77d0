// Renders policy chains and endpoint chains. "accept" only ends the current base chain, so egress
// and ingress are both checked.

import type { Family } from "../../../api/rules/ip.ts";
import type { TierPolicies } from "../graph/graph.ts";
import type { Direction, Policy, Rule } from "../model/types.ts";
import { matchLines } from "./match.ts";
import { mergeRules } from "./merge-rules.ts";
import { hashOf, policyChain } from "./names.ts";

/** Calico's log prefix, which tools search for, and the level of its iptables rules. */
const LOG = 'log prefix "calico-packet: " level notice';

/**
 * Carries an untracked or pre-DNAT Allow to the later stages of host policy. It is the bit that
 * upstream uses by default.
 */
export const acceptMark = {
  set: "meta mark set meta mark | 0x00010000",
  clear: "meta mark set meta mark & 0xfffeffff",
  isSet: "meta mark & 0x00010000 != 0",
} as const;

const allowVerdicts = {
  normal: "accept",
  preDnat: `${acceptMark.set} accept`,
  untracked: `${acceptMark.set} notrack accept`,
} as const;

/** `next` is the verdict that continues with the next tier. */
function linesOf(
  { stage }: Policy,
  rules: readonly Rule[],
  family: Family,
  next: string,
): string[] {
  const verdicts = {
    allow: allowVerdicts[stage ?? "normal"],
    deny: "drop",
    log: LOG,
    pass: next,
  };
  return mergeRules(rules).flatMap((rule) =>
    matchLines(rule, family).map((match) => `${match} ${verdicts[rule.action]}`.trim()),
  );
}

export const hasPass = (rules: readonly Rule[]): boolean => rules.some((r) => r.action === "pass");

/**
 * Renders a policy's chains. A direction with Pass rules is inlined into the endpoint chains
 * instead, because its next tier varies.
 */
export function policyChains(policy: Policy, family: Family): Map<string, readonly string[]> {
  const chains = new Map<string, readonly string[]>();
  for (const direction of ["ingress", "egress"] as const) {
    const rules = policy[direction];
    if (rules && !hasPass(rules))
      chains.set(policyChain(direction, policy.name), linesOf(policy, rules, family, "return"));
  }
  return chains;
}

export interface EndpointChains {
  /** The dispatch verdict: "accept", or a "goto" to the first chain. */
  readonly verdict: string;
  readonly chains: ReadonlyMap<string, readonly string[]>;
}

/**
 * Renders one chain per tier. Their names are content hashes, so endpoints with the same policies
 * share them. `defaultVerdict` is the verdict if no tier decides.
 */
export function endpointChains(
  tiers: readonly TierPolicies[],
  direction: Direction,
  family: Family,
  defaultVerdict = "accept",
): EndpointChains {
  const chains = new Map<string, readonly string[]>();
  // After the last tier comes the profile, which for Kubernetes allows all.
  let next = defaultVerdict;
  for (const { tier, policies } of [...tiers].reverse()) {
    const rules = policies.flatMap((policy) => {
      const policyRules = policy[direction]!;
      return hasPass(policyRules)
        ? linesOf(policy, policyRules, family, next)
        : [`jump ${policyChain(direction, policy.name)}`];
    });
    rules.push(tier.defaultAction === "deny" ? "drop" : next);
    // The name must stand for all chains, and it covers only those that the rules lead to.
    if (!rules.some((rule) => rule.endsWith(next))) chains.clear();
    const name = `${direction}-${hashOf(rules.join("\n"))}`;
    chains.set(name, rules);
    next = `goto ${name}`;
  }
  return { verdict: next, chains };
}
