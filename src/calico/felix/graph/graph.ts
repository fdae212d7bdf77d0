// Felix's calculation graph. From endpoints, policies and tiers, it incrementally computes each
// local endpoint's ordered policies, and the members of the IP sets that their rules use. It does
// no I/O.

import { builtinTierSpecs } from "../../../api/rules/calico-defaults.ts";
import type { Selector } from "../../../api/rules/calico-selector.ts";
import { contains, type Network, parseAddress } from "../../../api/rules/ip.ts";
import {
  type Direction,
  type EntityMatch,
  type Member,
  type Policy,
  profileTier,
  type Rule,
  type Stage,
  type Tier,
} from "../model/types.ts";
import { LabelIndex, type Selection } from "./label-index.ts";

/** A tier's policies that select an endpoint, in order. */
export interface TierPolicies {
  readonly tier: Tier;
  readonly policies: readonly Policy[];
}

/** A local endpoint's policies. A direction without tiers allows everything. */
export interface EndpointPolicies extends Readonly<Record<Direction, readonly TierPolicies[]>> {
  readonly member: Member;
}

/** The keys of the objects that have changed since the last call of takeChanges(). */
export interface Changes {
  /** Endpoints of this node. */
  readonly endpoints: ReadonlySet<string>;
  /** Policies that are or were active on this node. */
  readonly policies: ReadonlySet<string>;
  /** Current and former members of the policies' sets. */
  readonly members: ReadonlySet<string>;
  /** Selections whose networks have changed. */
  readonly networks: ReadonlySet<Selection>;
}

const noChanges = () => ({
  endpoints: new Set<string>(),
  policies: new Set<string>(),
  members: new Set<string>(),
  networks: new Set<Selection>(),
});

interface ActivePolicy {
  readonly policy: Policy;
  readonly selections: readonly Selection[];
  readonly ports: readonly string[];
}

export const builtinTiers: ReadonlyMap<string, Tier> = new Map(
  Array.from(builtinTierSpecs, ([name, { order, defaultAction }]) => [
    name,
    { name, order, defaultAction: defaultAction === "Pass" ? "pass" : "deny" },
  ]),
);

const entities = (rule: Rule): readonly EntityMatch[] =>
  [rule.source, rule.destination].filter((e) => e !== undefined);
const rulesOf = (policy: Policy): readonly Rule[] => [
  ...(policy.ingress ?? []),
  ...(policy.egress ?? []),
];

/** The selectors that a policy's rules need sets for. */
export const selectorsOf = (policy: Policy): Selector[] =>
  rulesOf(policy).flatMap((r) =>
    entities(r).flatMap((e) => [e.selector, e.notSelector].filter((s) => s !== undefined)),
  );

/** Returns the named ports that a policy's rules need sets for. */
export const portNamesOf = (policy: Policy): string[] => [
  ...new Set(
    rulesOf(policy).flatMap((r) =>
      entities(r).flatMap((e) =>
        [...(e.ports ?? []), ...(e.notPorts ?? [])].filter(
          (p): p is string => typeof p === "string",
        ),
      ),
    ),
  ),
];

/** Sorts by order, then by name. Entries without an order come last. */
function compare<T extends { order?: number; name: string; sortKey?: string }>(a: T, b: T): number {
  if (a.order !== b.order)
    return (a.order ?? Number.POSITIVE_INFINITY) - (b.order ?? Number.POSITIVE_INFINITY);
  const [first, second] = [a.sortKey ?? a.name, b.sortKey ?? b.name];
  return first < second ? -1 : first > second ? 1 : 0;
}

const hasPassRule = (policy: Policy): boolean => rulesOf(policy).some((r) => r.action === "pass");

/** A Pass in a profile continues with the next profile, which therefore starts a new tier. */
function profileTiers(profiles: readonly Policy[]): TierPolicies[] {
  const end = profiles.findIndex(hasPassRule) + 1;
  if (end === 0) return [{ tier: profileTier, policies: profiles }];
  return [
    { tier: { ...profileTier, defaultAction: "pass" }, policies: profiles.slice(0, end) },
    ...profileTiers(profiles.slice(end)),
  ];
}

/**
 * Whether replacing a policy leaves its endpoints' chains unchanged. A policy with a Pass rule is
 * inlined, so it always changes them.
 */
const sameEndpointChains = (a: Policy, b: Policy): boolean =>
  a.tier === b.tier &&
  a.stage === b.stage &&
  a.applyOnForward === b.applyOnForward &&
  a.order === b.order &&
  (a.ingress === undefined) === (b.ingress === undefined) &&
  (a.egress === undefined) === (b.egress === undefined) &&
  !hasPassRule(a) &&
  !hasPassRule(b);

export class Graph {
  readonly #tiers = new Map<string, Tier>(builtinTiers);
  readonly #policies = new Map<string, { policy: Policy; selection: Selection }>();
  /** The names of the policies that use each selection. */
  readonly #bySelection = new Map<Selection, Set<string>>();
  /** The policies that select a local endpoint. */
  readonly #active = new Map<string, ActivePolicy>();
  readonly #members = new Map<string, Member>();
  readonly #local = new Map<string, Member>();
  readonly #workloads = new Set<string>();
  /** The names of the policies that stand for profiles. */
  readonly #profiles = new Set<string>();
  /** Keys of members by address. */
  readonly #byAddress = new Map<string, string[]>();
  /** Keys of members that have networks. */
  readonly #withNets = new Set<string>();
  /** Caches endpoint() until the next change. */
  readonly #endpointCache = new Map<string, EndpointPolicies>();
  readonly #portUses = new Map<string, number>();
  #changes = noChanges();

  /** Matches policies' selectors against local endpoints. */
  readonly #policyIndex = new LabelIndex((endpoint, selection) => {
    this.#changes.endpoints.add(endpoint);
    for (const name of this.#bySelection.get(selection) ?? []) this.#stale.add(name);
  });
  /** Matches active rules' selectors against all members. */
  readonly #ipSetIndex = new LabelIndex((member, selection) => {
    this.#changes.members.add(member);
    if (this.#members.get(member)?.nets) this.#changes.networks.add(selection);
  });
  /** The names of policies that may have become active or inactive since the last takeChanges(). */
  readonly #stale = new Set<string>();

  /** Called for each address that a pod or another workload gives up. */
  onAddressReleased: ((address: string) => void) | undefined;

  /** Like `setMember`, for a member that owns its addresses. */
  setWorkload(key: string, member: Member | undefined, local = false): void {
    for (const address of this.#members.get(key)?.addresses ?? [])
      if (!member?.addresses.includes(address)) this.onAddressReleased?.(address);
    if (member) this.#workloads.add(key);
    else this.#workloads.delete(key);
    this.setMember(key, member, local);
  }

  /** Adds, updates or (with undefined) removes a member. `local` marks this node's endpoints. */
  setMember(key: string, member: Member | undefined, local = false): void {
    this.#endpointCache.clear();
    const before = this.#members.get(key);
    if (before === undefined && member === undefined) return;
    this.#changes.members.add(key);
    if (before?.nets) this.#networksChanged(key);
    this.#indexAddresses(key, before, member);
    if (member) this.#members.set(key, member);
    else this.#members.delete(key);
    this.#ipSetIndex.set(key, member?.labels);
    if (member?.nets) this.#networksChanged(key);
    if (local && member) {
      this.#local.set(key, member);
      this.#changes.endpoints.add(key);
      this.#policyIndex.set(key, member.labels);
    } else if (this.#local.delete(key)) {
      this.#changes.endpoints.add(key);
      this.#policyIndex.set(key, undefined);
    }
  }

  #indexAddresses(key: string, before: Member | undefined, member: Member | undefined): void {
    for (const address of before?.addresses ?? []) {
      const others = (this.#byAddress.get(address) ?? []).filter((k) => k !== key);
      if (others.length > 0) this.#byAddress.set(address, others);
      else this.#byAddress.delete(address);
    }
    for (const address of member?.addresses ?? [])
      this.#byAddress.set(address, [...(this.#byAddress.get(address) ?? []), key]);
    if (member?.nets) this.#withNets.add(key);
    else this.#withNets.delete(key);
  }

  /** Returns the members that have or contain an address. */
  membersAt(address: string): Member[] {
    const parsed = parseAddress(address);
    const inNets = [...this.#withNets].filter(
      (key) => parsed && this.#members.get(key)!.nets!.some((n) => contains(n, parsed)),
    );
    return [...(this.#byAddress.get(address) ?? []), ...inNets].map(
      (key) => this.#members.get(key)!,
    );
  }

  /** Returns the keys of the members with exactly this address. */
  memberKeysAt(address: string): readonly string[] {
    return this.#byAddress.get(address) ?? [];
  }

  /** Returns the policies of the local pod that has this IP address. */
  endpointAt(address: string): EndpointPolicies | undefined {
    const key = this.#byAddress
      .get(address)
      ?.find((k) => this.#local.has(k) && !this.#local.get(k)!.host);
    return key === undefined ? undefined : this.endpoint(key);
  }

  #networksChanged(key: string): void {
    for (const selection of this.#ipSetIndex.selectionsOf(key))
      this.#changes.networks.add(selection);
  }

  setPolicy(name: string, policy: Policy | undefined): void {
    this.#endpointCache.clear();
    const before = this.#policies.get(name);
    if (before === undefined && policy === undefined) return;
    if (policy?.tier === profileTier.name) this.#profiles.add(name);
    else this.#profiles.delete(name);
    // Add the new selector first, so that an unchanged one is not recomputed.
    if (policy) {
      const selection = this.#policyIndex.addSelector(policy.selector);
      this.#policies.set(name, { policy, selection });
      const affectsEndpoints =
        before?.selection !== selection || !sameEndpointChains(before.policy, policy);
      if (before)
        this.#releaseSelection(name, before.selection, affectsEndpoints ? undefined : selection);
      this.#bySelection.getOrInsertComputed(selection, () => new Set()).add(name);
      if (affectsEndpoints)
        for (const endpoint of selection.members) this.#changes.endpoints.add(endpoint);
    } else {
      this.#policies.delete(name);
      this.#releaseSelection(name, before!.selection);
    }
    this.#stale.add(name);
  }

  /**
   * Releases a policy's reference to a selection, and marks the selected endpoints as changed
   * unless the selection is `kept`.
   */
  #releaseSelection(name: string, selection: Selection, kept?: Selection): void {
    if (selection !== kept) {
      for (const endpoint of selection.members) this.#changes.endpoints.add(endpoint);
      const names = this.#bySelection.get(selection)!;
      names.delete(name);
      if (names.size === 0) this.#bySelection.delete(selection);
    }
    this.#policyIndex.removeSelector(selection);
  }

  setTier(name: string, tier: Tier | undefined): void {
    this.#endpointCache.clear();
    const effective = tier ?? builtinTiers.get(name);
    if (effective) this.#tiers.set(name, effective);
    else this.#tiers.delete(name);
    for (const { policy, selection } of this.#policies.values())
      if (policy.tier === name)
        for (const endpoint of selection.members) this.#changes.endpoints.add(endpoint);
  }

  /** Returns the changes since the last call. */
  takeChanges(): Changes {
    for (const name of this.#stale) this.#updateActive(name);
    this.#stale.clear();
    const changes = this.#changes;
    this.#changes = noChanges();
    return changes;
  }

  /** Activates or deactivates a policy and its sets. */
  #updateActive(name: string): void {
    const current = this.#policies.get(name);
    const activePolicy = current && current.selection.members.size > 0 ? current.policy : undefined;
    const before = this.#active.get(name);
    if (before?.policy === activePolicy) return;
    this.#changes.policies.add(name);
    if (activePolicy) {
      const ports = portNamesOf(activePolicy);
      for (const port of ports) this.#usePort(port, 1);
      this.#active.set(name, {
        policy: activePolicy,
        selections: selectorsOf(activePolicy).map((s) => this.#ipSetIndex.addSelector(s)),
        ports,
      });
    } else this.#active.delete(name);
    for (const selection of before?.selections ?? []) this.#ipSetIndex.removeSelector(selection);
    for (const port of before?.ports ?? []) this.#usePort(port, -1);
  }

  #usePort(port: string, by: 1 | -1): void {
    const uses = (this.#portUses.get(port) ?? 0) + by;
    if (uses > 0) this.#portUses.set(port, uses);
    else this.#portUses.delete(port);
    if (uses !== (by === 1 ? 1 : 0)) return;
    for (const [key, member] of this.#members)
      if (member.ports?.some((p) => p.name === port)) this.#changes.members.add(key);
  }

  /** Returns an active policy. */
  policy(name: string): Policy | undefined {
    return this.#active.get(name)?.policy;
  }

  member(key: string): Member | undefined {
    return this.#members.get(key);
  }

  /** Returns the selectors whose IP sets contain this member. */
  ipSetSelectorsOf(key: string): readonly Selector[] {
    return Array.from(this.#ipSetIndex.selectionsOf(key), (s) => s.selector);
  }

  /**
   * Returns the networks of a selection's members. An unchanged member keeps the same array, so
   * callers can compare by identity.
   */
  networksOf(selection: Selection): ReadonlyMap<string, readonly Network[]> {
    const found = new Map<string, readonly Network[]>();
    for (const key of selection.members) {
      const nets = this.#members.get(key)?.nets;
      if (nets) found.set(key, nets);
    }
    return found;
  }

  /** Whether a rule of an active policy names this port. */
  usesPort(name: string): boolean {
    return this.#portUses.has(name);
  }

  endpoint(key: string, stage: Stage = "local"): EndpointPolicies | undefined {
    const known = this.#endpointCache.get(`${stage} ${key}`);
    if (known) return known;
    const member = this.#local.get(key);
    if (!member) return undefined;
    const policies = Array.from(this.#policyIndex.selectionsOf(key), (s) => [
      ...(this.#bySelection.get(s) ?? []),
    ])
      .flat()
      .map((name) => this.#policies.get(name)!.policy)
      .filter((p) =>
        stage === "local"
          ? !p.stage
          : stage === "forward"
            ? !p.stage && p.applyOnForward
            : p.stage === stage,
      );
    const applied = {
      member,
      ingress: this.#tiersOf(policies, "ingress"),
      egress: this.#tiersOf(policies, "egress"),
    };
    if (member.profiles && stage === "local") {
      const last = profileTiers(
        member.profiles.flatMap((name) => this.#policies.get(name)?.policy ?? []),
      );
      applied.ingress.push(...last);
      applied.egress.push(...last);
    }
    this.#endpointCache.set(`${stage} ${key}`, applied);
    return applied;
  }

  #tiersOf(policies: readonly Policy[], direction: Direction): TierPolicies[] {
    const byTier = new Map<string, Policy[]>();
    for (const policy of policies) {
      if (policy[direction] === undefined || policy.tier === profileTier.name) continue;
      byTier.getOrInsert(policy.tier, []).push(policy);
    }
    // As in Calico, a missing tier follows all others, and denies by default.
    const rank = ({ tier }: TierPolicies): number => (this.#tiers.has(tier.name) ? 0 : 1);
    return Array.from(
      byTier,
      ([name, found]): TierPolicies => ({
        tier: this.#tiers.get(name) ?? { name, defaultAction: "deny" },
        policies: found.sort(compare),
      }),
    ).sort((a, b) => rank(a) - rank(b) || compare(a.tier, b.tier));
  }

  get counts() {
    return {
      workloads: this.#workloads.size,
      endpoints: this.#local.size,
      policies: this.#policies.size - this.#profiles.size,
      activePolicies: [...this.#active.keys()].filter((name) => !this.#profiles.has(name)).length,
      selectors: this.#ipSetIndex.size,
      tiers: this.#tiers.size,
    };
  }
}
