// Chooses pod and Service CIDRs that avoid the ranges in use on the machine.

import { UsageError } from "../../api/options/usage-error.ts";
import {
  type Family,
  formatNetwork,
  type Network,
  nthSubnet,
  overlaps,
} from "../../api/rules/ip.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { parseCidr } from "../model/cidr.ts";
import type { CidrsV6 } from "../model/dual-stack.ts";
import { defaultCidrs, defaultCidrsV6 } from "../model/network-settings.ts";
import { selectorFlagOf, stopRemedy } from "../model/remedy.ts";
import { fieldPlaceholder } from "../model/spec.ts";
import type { UsedCidr } from "./claims.ts";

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
  usedFor: string;
  defaultCidr: string;
  /** The index in a range at which the search begins. */
  startIndex: number;
  ranges: readonly Range[];
}

const range = (within: string, bits: number): Range => ({ within: parseCidr(within), bits });

/**
 * Default CIDRs and fallback ranges (RFC 1918, RFC 2544, RFC 6598). Docker avoids routed networks
 * such as the pod CIDR but not the Service CIDR, so Services try Docker's ranges last.
 */
const networkKinds: Record<Kind, CidrPool> = {
  podCidr: {
    usedFor: "pods",
    defaultCidr: defaultCidrs.podCidr,
    startIndex: 245,
    ranges: [
      range("10.0.0.0/8", 16),
      range("172.16.0.0/12", 16),
      range("198.18.0.0/15", 17),
      range("100.64.0.0/10", 16),
      range("192.168.0.0/16", 18),
    ],
  },
  serviceCidr: {
    usedFor: "services",
    defaultCidr: defaultCidrs.serviceCidr,
    startIndex: 112,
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
    defaultCidr: defaultCidrsV6.podCidr,
    startIndex: 0,
    ranges: [range("fd00:10:245::/48", 56), range("fd6b:7562:6e01::/48", 56)],
  },
  serviceCidr: {
    ...networkKinds.serviceCidr,
    defaultCidr: defaultCidrsV6.serviceCidr,
    startIndex: 0,
    ranges: [range("fd00:10:97::/104", 112), range("fd6b:7562:6e02::/104", 112)],
  },
};

const findConflict = (cidr: Network, usedCidrs: readonly UsedCidr[]) =>
  usedCidrs.find((c) => overlaps(c.cidr, cidr));

/** Describes an overlap: "holds 10.100.1.0/24, a network that vpn0 of this machine leads to". */
function describeOverlap(cidr: Network, { cidr: other, description }: UsedCidr): string {
  if (other.prefix === cidr.prefix) return `is ${description}`;
  return `${other.prefix < cidr.prefix ? "lies in" : "holds"} ${formatNetwork(other)}, ${description}`;
}

/** The default CIDR or a free alternative, if any. */
function freeNetwork(
  { defaultCidr, startIndex, ranges }: CidrPool,
  usedCidrs: readonly UsedCidr[],
): string | undefined {
  const defaultNetwork = parseCidr(defaultCidr);
  if (!findConflict(defaultNetwork, usedCidrs)) return defaultCidr;
  // Try a range last if it contains the conflicting network: a corporate network may use more of
  // the range than this machine's routes show. This does not apply to other kubun clusters, whose
  // CIDRs are known exactly.
  const foreign = usedCidrs.filter(
    (c) => c.cluster === undefined && overlaps(c.cidr, defaultNetwork),
  );
  const unusedRanges = ranges.filter(
    ({ within }) => !foreign.some((c) => overlaps(c.cidr, within)),
  );
  for (const { within, bits } of [...unusedRanges, ...ranges]) {
    const count = 2 ** (bits - within.prefix);
    for (let i = 0; i < count; i++) {
      const net = nthSubnet(within, bits, (startIndex + i) % count);
      if (!findConflict(net, usedCidrs)) return formatNetwork(net);
    }
  }
  return undefined;
}

export interface ChosenCidrs extends Networks {
  /** Explanations for the user of each non-default choice. */
  notes: string[];
}

/**
 * Chooses a new cluster's CIDRs. If one of the user's (`given`) conflicts, throws a UsageError that
 * suggests a free one.
 */
export function chooseNetworks(
  given: Partial<Networks>,
  usedCidrs: readonly UsedCidr[],
  family: Family = "IPv4",
): ChosenCidrs {
  const sources = family === "IPv4" ? networkKinds : networkKindsV6;
  const taken = [...usedCidrs];
  const notes: string[] = [];
  const chosen: Partial<Networks> = {};
  const assign = (kind: Kind, text: string) => {
    chosen[kind] = text;
    taken.push({
      cidr: parseCidr(text),
      link: "",
      description: `the ${networkKinds[kind].usedFor}' network`,
      cluster: "own",
    });
  };
  const kinds = Object.keys(networkKinds) as Kind[];
  for (const kind of kinds) {
    const text = given[kind];
    if (text === undefined) continue;
    const cidr = parseCidr(text);
    const conflict = findConflict(cidr, taken);
    if (conflict) {
      const free = freeNetwork(sources[kind], taken);
      throw new SpecError(
        `${fieldPlaceholder(kind)} ${text} ${describeOverlap(cidr, conflict)}: choose another CIDR${free ? `, such as ${free}` : ""}`,
      );
    }
    assign(kind, text);
  }
  for (const kind of kinds.filter((k) => given[k] === undefined)) {
    const { usedFor, defaultCidr } = sources[kind];
    const text = freeNetwork(sources[kind], taken);
    if (text === undefined)
      throw new SpecError(
        `no private network is free for ${usedFor}: set ${fieldPlaceholder(kind)} to a CIDR that this machine does not need`,
      );
    if (text !== defaultCidr) {
      const cidr = parseCidr(defaultCidr);
      notes.push(
        `${usedFor} get ${text}, because ${defaultCidr} ${describeOverlap(cidr, findConflict(cidr, taken)!)}`,
      );
    }
    assign(kind, text);
  }
  return { ...(chosen as Networks), notes };
}

/** Warns of the machine's networks that a new dual-stack cluster's IPv6 CIDRs overlap. */
export function ipv6OverlapWarnings(cidrs: CidrsV6, usedCidrs: readonly UsedCidr[]): string[] {
  const foreign = usedCidrs.filter(({ cluster }) => cluster === undefined);
  return (Object.keys(networkKinds) as Kind[]).flatMap((kind) => {
    const text = cidrs[kind];
    const conflict = text && findConflict(parseCidr(text), foreign);
    if (!conflict) return [];
    return `the ${networkKinds[kind].usedFor}' network ${text} ${describeOverlap(parseCidr(text), conflict)}: unless you create the cluster with another CIDR, what else is there may not be reached while it is up`;
  });
}

/**
 * Checks an existing cluster for new conflicts. Throws UsageError if another cluster overlaps it,
 * or a route lies within a node's pod CIDR. Returns warnings for wider routes, which the cluster
 * partly shadows, and for those that overlap the Service CIDR.
 * @param nodePodCidrs empty if the cluster's own routes cannot be told from others
 */
export function checkNetworks(
  clusterCidrs: Networks,
  nodePodCidrs: readonly string[],
  usedCidrs: readonly UsedCidr[],
): string[] {
  for (const kind of Object.keys(networkKinds) as Kind[]) {
    const conflict = findConflict(
      parseCidr(clusterCidrs[kind]),
      usedCidrs.filter((c) => c.cluster !== undefined),
    );
    if (conflict)
      throw new UsageError(
        `the ${networkKinds[kind].usedFor}' network ${clusterCidrs[kind]} of this cluster ${describeOverlap(parseCidr(clusterCidrs[kind]), conflict)}: only one of them can run, so stop the other first with ${stopRemedy(conflict.cluster!, conflict.dataDir)}`,
      );
  }
  const podWarnings = nodePodCidrs.flatMap((text) => {
    const cidr = parseCidr(text);
    const conflict = findConflict(cidr, usedCidrs);
    if (!conflict) return [];
    const overlap = describeOverlap(cidr, conflict);
    if (conflict.cidr.prefix >= cidr.prefix)
      throw new UsageError(
        `${text}, where this cluster's pods are, ${overlap}: disconnect that first, or make another cluster with another ${selectorFlagOf()}`,
      );
    return [
      `${text}, where this cluster's pods are, ${overlap}: what else is there can't be reached while the cluster is up`,
    ];
  });
  if (nodePodCidrs.length === 0) return [];
  return [...podWarnings, ...serviceWarnings(clusterCidrs.serviceCidr, usedCidrs)];
}

function serviceWarnings(text: string, usedCidrs: readonly UsedCidr[]): string[] {
  const cidr = parseCidr(text);
  // kube-proxy's userspace mode routes the cluster IPs to the loopback interface.
  const foreign = usedCidrs.filter(({ link }) => link !== "lo");
  const conflict = findConflict(cidr, foreign);
  if (!conflict) return [];
  return [
    `${text}, where this cluster's Services are, ${describeOverlap(cidr, conflict)}: a host there can't be reached if a Service has its address; to avoid that, make another cluster with another ${selectorFlagOf()}`,
  ];
}
