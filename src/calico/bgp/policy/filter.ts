// Evaluates BGPFilter rules. The first matching rule that accepts or rejects decides.

import { deepEqual } from "../../../api/equal.ts";
import { isSubnetOf, type Network } from "../../../api/rules/ip.ts";
import { type Attributes, prependAsPath, Segment } from "../model/attributes.ts";
import { localPrefOf, priorityOf } from "../model/priority.ts";

/** A standard community (two 16-bit numbers) or a large one (three 32-bit numbers). */
export type CommunityValue = readonly number[];

export type Operation =
  { addCommunity: CommunityValue } | { prependAsPath: readonly number[] } | { setPriority: number };

export interface Rule {
  /** Without a verdict, the rule's operations apply and the next rules decide. */
  accept?: boolean;
  /**
   * Matches the route's prefix against a CIDR. For In and NotIn, `lengths` bounds the prefix
   * length.
   */
  network?: {
    range: Network;
    operator: "Equal" | "NotEqual" | "In" | "NotIn";
    lengths: readonly [min: number, max: number];
  };
  /** Only routes that peers have sent. */
  fromPeers?: boolean;
  /** The route's interface, with * as a wildcard. */
  link?: string;
  /** Matches only routes of iBGP peers (true) or of eBGP peers (false). */
  internal?: boolean;
  community?: CommunityValue;
  asPathPrefix?: readonly number[];
  priority?: number;
  operations: readonly Operation[];
}

export interface Route {
  network: Network;
  attributes: Attributes;
  /** Whether the route's sender or recipient is an iBGP peer. */
  internal: boolean;
  fromPeer: boolean;
  /** The interfaces of the route's gateways. */
  links: readonly string[];
  /** The default kernel priority. */
  priority: number;
}

/**
 * The attributes if the route is accepted, null if it is rejected, or undefined if no rule matches.
 */
export type Verdict = Attributes | null | undefined;

const encodeStandardCommunity = ([high = 0, low = 0]: CommunityValue) => ((high << 16) | low) >>> 0;

function hasCommunity(
  { communities = [], largeCommunities = [] }: Attributes,
  value: CommunityValue,
): boolean {
  if (value.length === 2) return communities.includes(encodeStandardCommunity(value));
  for (let i = 0; i < largeCommunities.length; i += 3)
    if (value.every((n, j) => largeCommunities[i + j] === n)) return true;
  return false;
}

function isInNetwork(
  network: Network,
  { range, operator, lengths: [min, max] }: NonNullable<Rule["network"]>,
): boolean {
  const isLengthInRange = network.prefix >= min && network.prefix <= max;
  const isWithin = isLengthInRange && isSubnetOf(network, range);
  const isEqual =
    network.prefix === range.prefix &&
    network.base === range.base &&
    network.family === range.family;
  if (operator === "Equal" || operator === "NotEqual") return isEqual === (operator === "Equal");
  return isWithin === (operator === "In");
}

const pattern = (link: string) => new RegExp(`^${link.split("*").map(RegExp.escape).join(".*")}$`);

function firstAses({ asPath }: Attributes, count: number): readonly number[] {
  const ases = [];
  for (const { type, ases: segmentAses } of asPath) {
    if (type !== Segment.sequence) break;
    ases.push(...segmentAses);
  }
  return ases.slice(0, count);
}

function matches(rule: Rule, route: Route): boolean {
  const { attributes: a } = route;
  if (rule.network && !isInNetwork(route.network, rule.network)) return false;
  if (rule.fromPeers && !route.fromPeer) return false;
  if (rule.internal !== undefined && rule.internal !== route.internal) return false;
  if (rule.community && !hasCommunity(a, rule.community)) return false;
  const priority = route.fromPeer ? priorityOf(a, route.priority) : route.priority;
  if (rule.priority !== undefined && rule.priority !== priority) return false;
  if (rule.asPathPrefix) {
    const first = firstAses(a, rule.asPathPrefix.length);
    if (
      first.length < rule.asPathPrefix.length ||
      rule.asPathPrefix.some((as, i) => as !== first[i])
    )
      return false;
  }
  return rule.link === undefined || route.links.some((name) => pattern(rule.link!).test(name));
}

function applyOperation(a: Attributes, operation: Operation): Attributes {
  if ("setPriority" in operation)
    return { ...a, priority: operation.setPriority, localPref: localPrefOf(operation.setPriority) };
  if ("prependAsPath" in operation)
    return { ...a, asPath: prependAsPath(a.asPath, operation.prependAsPath) };
  const value = operation.addCommunity;
  if (hasCommunity(a, value)) return a;
  if (value.length === 2)
    return { ...a, communities: [...(a.communities ?? []), encodeStandardCommunity(value)] };
  return { ...a, largeCommunities: [...(a.largeCommunities ?? []), ...value] };
}

export class Filter {
  readonly #rules: readonly Rule[];
  /** Caches the results of operations, because many routes share their attributes. */
  readonly #cache = new Map<Rule, WeakMap<Attributes, Attributes>>();

  constructor(rules: readonly Rule[]) {
    this.#rules = rules;
  }

  /** Whether both filters have the same rules. */
  equals(other: Filter): boolean {
    return deepEqual(this.#rules, other.#rules);
  }

  get isEmpty(): boolean {
    return this.#rules.length === 0;
  }

  /** Whether any rule depends on a route's interface, which can change. */
  get matchesInterfaces(): boolean {
    return this.#rules.some(({ link }) => link !== undefined);
  }

  evaluate(route: Route): Verdict {
    let { attributes } = route;
    for (const rule of this.#rules) {
      if (!matches(rule, route)) continue;
      if (rule.accept === false) return null;
      attributes = this.#applyOperations(rule, attributes);
      if (rule.accept) return attributes;
    }
    return attributes === route.attributes ? undefined : attributes;
  }

  #applyOperations(rule: Rule, attributes: Attributes): Attributes {
    if (rule.operations.length === 0) return attributes;
    const results = this.#cache.getOrInsertComputed(rule, () => new WeakMap());
    return results.getOrInsertComputed(attributes, () =>
      rule.operations.reduce(applyOperation, attributes),
    );
  }
}
