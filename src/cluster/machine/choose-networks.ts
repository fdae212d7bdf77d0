// Chooses pod and Service CIDRs that avoid the ranges in use on the machine.

import { UsageError } from "../../api/options/usage-error.ts";
import { type Family, formatNetwork, type Network, nthSubnet, overlaps } from "../../api/rules/ip.ts";
import { parseCidr } from "../model/cidr.ts";
import { defaultNetworks, defaultNetworksV6 } from "../model/network-settings.ts";
import { stopRemedy } from "../model/remedy.ts";
import { fieldOf } from "../model/spec.ts";
import { SpecError } from "../model/spec-error.ts";
import type { Claim } from "./claims.ts";

export interface Networks {
  podCidr: string;
  serviceCidr: string;
}

type Kind = keyof Networks;

interface Range {
  within: Network;
  /** The prefix length of the CIDRs taken from the range. */
  bits: number;
}

interface CidrPool {
  what: string;
  defaultCidr: string;
  /** The index in a range at which the search begins. */
  first: number;
  ranges: readonly Range[];
}

const range = (within: string, bits: number): Range => ({ within: parseCidr(within), bits });

/**
 * Default CIDRs and fallback ranges (RFC 1918, RFC 2544, RFC 6598). Docker avoids routed networks such as the pod CIDR
 * but not the Service CIDR, so Services try Docker's ranges last.
 */
const networkKinds: Record<Kind, CidrPool> = {
  podCidr: {
    what: "pods",
    defaultCidr: defaultNetworks.podCidr,
    first: 245,
    ranges: [
      range("10.0.0.0/8", 16),
      range("172.16.0.0/12", 16),
      range("198.18.0.0/15", 17),
      range("100.64.0.0/10", 16),
      range("192.168.0.0/16", 18),
    ],
  },
  serviceCidr: {
    what: "services",
    defaultCidr: defaultNetworks.serviceCidr,
    first: 112,
    ranges: [
      range("10.0.0.0/8", 16),
      range("172.16.0.0/16", 20),
      range("198.18.0.0/15", 20),
      range("100.64.0.0/10", 16),
      range("172.16.0.0/12", 16),
      range("192.168.0.0/16", 20),
    ],
  },
};

/** Unique local addresses (RFC 4193). */
const networkKindsV6: Record<Kind, CidrPool> = {
  podCidr: {
    ...networkKinds.podCidr,
    defaultCidr: defaultNetworksV6.podCidr,
    first: 0,
    ranges: [range("fd00:10:245::/48", 56), range("fd6b:7562:6e01::/48", 56)],
  },
  serviceCidr: {
    ...networkKinds.serviceCidr,
    defaultCidr: defaultNetworksV6.serviceCidr,
    first: 0,
    ranges: [range("fd00:10:97::/104", 112), range("fd6b:7562:6e02::/104", 112)],
  },
};

const clashOf = (cidr: Network, claims: readonly Claim[]) => claims.find((c) => overlaps(c.cidr, cidr));

/** Describes an overlap: "holds 10.100.1.0/24, a network that vpn0 of this machine leads to". */
function describeOverlap(cidr: Network, { cidr: other, by }: Claim): string {
  if (other.prefix === cidr.prefix) return `is ${by}`;
  return `${other.prefix < cidr.prefix ? "lies in" : "holds"} ${formatNetwork(other)}, ${by}`;
}

/** The default CIDR or a free alternative, if any. */
function freeNetwork({ defaultCidr, first, ranges }: CidrPool, claims: readonly Claim[]): string | undefined {
  const defaultNetwork = parseCidr(defaultCidr);
  if (!clashOf(defaultNetwork, claims)) return defaultCidr;
  // Try a range last if it contains the conflicting network: a corporate network may use more of the range than this machine's routes
  // show. This does not apply to other kubun clusters, whose CIDRs are known exactly.
  const foreign = claims.filter((c) => c.cluster === undefined && overlaps(c.cidr, defaultNetwork));
  const unusedRanges = ranges.filter(({ within }) => !foreign.some((c) => overlaps(c.cidr, within)));
  for (const { within, bits } of [...unusedRanges, ...ranges]) {
    const count = 2 ** (bits - within.prefix);
    for (let i = 0; i < count; i++) {
      const net = nthSubnet(within, bits, (first + i) % count);
      if (!clashOf(net, claims)) return formatNetwork(net);
    }
  }
  return undefined;
}

export interface Choice extends Networks {
  /** Explanations for the user of each non-default choice. */
  notes: string[];
}

/** Chooses a new cluster's CIDRs. If one of the user's (`given`) conflicts, throws a UsageError that suggests a free one. */
export function chooseNetworks(given: Partial<Networks>, claims: readonly Claim[], family: Family = "IPv4"): Choice {
  const sources = family === "IPv4" ? networkKinds : networkKindsV6;
  const taken = [...claims];
  const notes: string[] = [];
  const chosen: Partial<Networks> = {};
  const take = (kind: Kind, text: string) => {
    chosen[kind] = text;
    taken.push({ cidr: parseCidr(text), link: "", by: `the ${networkKinds[kind].what}' network`, cluster: "own" });
  };
  const kinds = Object.keys(networkKinds) as Kind[];
  for (const kind of kinds) {
    const text = given[kind];
    if (text === undefined) continue;
    const cidr = parseCidr(text);
    const clash = clashOf(cidr, taken);
    if (clash) {
      const free = freeNetwork(sources[kind], taken);
      throw new SpecError(
        `${fieldOf(kind)} ${text} ${describeOverlap(cidr, clash)}: choose another CIDR${free ? `, such as ${free}` : ""}`,
      );
    }
    take(kind, text);
  }
  for (const kind of kinds.filter((k) => given[k] === undefined)) {
    const { what, defaultCidr } = sources[kind];
    const text = freeNetwork(sources[kind], taken);
    if (text === undefined)
      throw new SpecError(`no private network is free for ${what}: set ${fieldOf(kind)} to a CIDR that this machine does not need`);
    if (text !== defaultCidr) {
      const cidr = parseCidr(defaultCidr);
      notes.push(`${what} get ${text}, because ${defaultCidr} ${describeOverlap(cidr, clashOf(cidr, taken)!)}`);
    }
    take(kind, text);
  }
  return { ...(chosen as Networks), notes };
}

/**
 * Checks an existing cluster for new conflicts. Throws UsageError if another cluster overlaps it, or a route lies
 * within a node's pod CIDR. Returns warnings for wider routes, which the cluster partly shadows.
 */
export function checkNetworks(own: Networks, nodePodCidrs: readonly string[], claims: readonly Claim[]): string[] {
  for (const kind of Object.keys(networkKinds) as Kind[]) {
    const clash = clashOf(
      parseCidr(own[kind]),
      claims.filter((c) => c.cluster !== undefined),
    );
    if (clash)
      throw new UsageError(
        `the ${networkKinds[kind].what}' network ${own[kind]} of this cluster ${describeOverlap(parseCidr(own[kind]), clash)}: only one of them can run, so stop the other first with ${stopRemedy(clash.cluster!, clash.dataDir)}`,
      );
  }
  return nodePodCidrs.flatMap((text) => {
    const cidr = parseCidr(text);
    const clash = clashOf(cidr, claims);
    if (!clash) return [];
    const overlap = describeOverlap(cidr, clash);
    if (clash.cidr.prefix >= cidr.prefix)
      throw new UsageError(
        `${text}, where this cluster's pods are, ${overlap}: disconnect that first, or make another cluster with another --data-dir`,
      );
    return [`${text}, where this cluster's pods are, ${overlap}: what else is there can't be reached while the cluster is up`];
  });
}
