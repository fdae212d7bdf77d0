// Builds one service's chains, sets and map elements, named as in kube-proxy's nftables mode.

import { createHash } from "node:crypto";
import type { Family } from "../api/rules/ip.ts";
import { joinHostPort } from "../api/rules/ip.ts";
import { type Hash, type Maglev, slotCount } from "../network/maglev/maglev.ts";
import type { OptionalExpression } from "../network/nft-expressions.ts";
import type { NftFragment } from "../network/table.ts";
import { base32 } from "../platform/base32.ts";
import { familySyntax } from "./family.ts";
import { hashFor, randomExpression, slotExpression } from "./load-balancing.ts";
import type { LocalDetector } from "./local-traffic.ts";
import {
  type Endpoint,
  externalEndpoints,
  internalEndpoints,
  type ServicePort,
} from "./service-ports.ts";

interface MutableFragment extends NftFragment {
  chains: Map<string, string[]>;
  sets: Map<string, string>;
  elements: Map<string, string>;
}

export interface RuleContext {
  family: Family;
  /** Whether the table has the set of pod CIDRs. */
  hasPodCidrs: boolean;
  /** Replaces that set as the way to recognize pods. */
  detector?: LocalDetector | undefined;
  /** The CIDRs in the pod-networks set that contain worker nodes instead of pods. */
  hostCidrs?: readonly string[];
  /** Gives each Service its own chain, for old nft versions. See `TableOptions.chainPerService`. */
  chainPerService?: boolean | undefined;
  missingExpressions?: readonly OptionalExpression[] | undefined;
  maglev: Maglev;
}

/** What the kernel's limit of 255 bytes for a name leaves after the prefix and the hash. */
const MAX_ENDPOINT_NAME = 255 - "endpoint-12345678-".length;

/** An eight-character hash that makes chain names unique. */
function hashOf(text: string): string {
  const digest = createHash("sha256").update(text).digest();
  return base32(digest.subarray(0, 5));
}

/** A Service with more endpoints than this gets its own chain. */
export const MAX_MAP_ENDPOINTS = 100;
/** So does one with more external addresses, each of which would need a copy of its Maglev table. */
const MAX_MAP_ADDRESSES = 4;
/** The shared chain that picks one of a Service's endpoints at random. */
export const randomChain = (endpoints: number): string => `to-one-of-${endpoints}`;

/** The shared chain that hashes into a Maglev table with this many slots. */
export const hashChain = (
  address: "cluster-ip" | "external-ip" | "nodeport",
  hash: Hash,
  slots: number,
): string => `${address}-${hash}-${slots}`;

/** Matches packets from or to one of the node's own addresses. */
export const localMatch = (
  ip: "ip" | "ip6",
  field: "saddr" | "daddr",
  missing: readonly OptionalExpression[],
): string =>
  missing.includes("fib") ? `${ip} ${field} @local-networks` : `fib ${field} type local`;

/** An element's key: the name of its map, then the key in nft syntax. */
const element = (map: string, ...key: (string | number)[]) => `${map} ${key.join(" . ")}`;
const setOf = (list: readonly string[]) => `{ ${list.join(", ")} }`;

/** Merges adjacent slots with the same backend into intervals. */
export function intervals<T>(table: ArrayLike<T>, target: (backend: T) => string): string {
  const parts: string[] = [];
  for (let from = 0; from < table.length;) {
    let to = from;
    while (to + 1 < table.length && table[to + 1] === table[from]) to++;
    parts.push(`${from === to ? from : `${from}-${to}`} : ${target(table[from]!)}`);
    from = to + 1;
  }
  return parts.join(", ");
}

/** The rules of one Service. */
export function serviceFragment(ports: readonly ServicePort[], context: RuleContext): NftFragment {
  const fragment: MutableFragment = { chains: new Map(), sets: new Map(), elements: new Map() };
  for (const port of ports) addPort(fragment, port, context);
  return fragment;
}

function addPort(
  fragment: MutableFragment,
  p: ServicePort,
  {
    family,
    hasPodCidrs,
    detector,
    hostCidrs = [],
    chainPerService,
    missingExpressions = [],
    maglev,
  }: RuleContext,
): void {
  const { ip: proto, address } = familySyntax[family];
  const { chains, elements, sets } = fragment;
  const name = `${p.namespace}/${p.service}/${p.protocol}/${p.portName}`;
  const id = `${hashOf(name)}-${name}`;
  const clusterChain = `service-${id}`;
  const localChain = `local-${id}`;
  const externalChain = `external-${id}`;
  // nftables names cannot contain colons. The hash in front keeps a truncated name unique.
  const nameOf = (e: Endpoint) =>
    `${name}__${e.ip.replaceAll(":", ".")}/${e.port}`.slice(0, MAX_ENDPOINT_NAME);
  const endpointChain = (e: Endpoint) =>
    `endpoint-${hashOf(`${name}__${e.ip}/${e.port}`)}-${nameOf(e)}`;
  // A set's timeout cannot be changed, so the timeout is part of its name.
  const affinitySet = (e: Endpoint) =>
    `affinity-${hashOf(`${name}__${e.ip}/${e.port}__${p.affinity}`)}-${nameOf(e)}`;
  const allExternalIPs = [...p.externalIPs, ...p.loadBalancerVIPs];

  const external = p.nodePort > 0 || allExternalIPs.length > 0;
  const destination = (e: Endpoint) => `${e.ip} . ${e.port}`;
  /**
   * Returns the endpoint lookup table, indexed by the packet's hash (Maglev) or by a random number.
   */
  const slotsOf = (endpoints: readonly Endpoint[], hash: Hash | undefined): readonly Endpoint[] => {
    if (hash === undefined || endpoints.length === 1) return endpoints;
    // Hash the endpoints without their port, so that a client reaches the same pod on every port of
    // the Service.
    const names = endpoints.map((e) => e.ip);
    return Array.from(maglev.table(names, slotCount(hash, names.length)), (i) => endpoints[i]!);
  };
  const loadBalancing = missingExpressions.includes("jhash") ? "random" : p.loadBalancing;
  const chainHash = hashFor(loadBalancing, external);
  /** Renders the endpoint selection for one of the Service's own chains. */
  const pick = (
    endpoints: readonly Endpoint[],
    kind: "map" | "vmap",
    target: (e: Endpoint) => string,
  ): string => {
    const slots = slotsOf(endpoints, chainHash);
    const slot = chainHash
      ? slotExpression(proto, chainHash, slots.length)
      : randomExpression(slots.length, missingExpressions);
    return `${slot} ${kind} { ${intervals(slots, target)} }`;
  };
  /**
   * Uses one rule instead of a chain per endpoint. The kernel takes minutes to load 100,000 chains.
   */
  const dnatRules = (endpoints: readonly Endpoint[]): string[] => {
    const [first] = endpoints;
    if (endpoints.length === 1)
      return [`meta l4proto ${p.protocol} dnat to ${joinHostPort(first!.ip, first!.port)}`];
    return [
      `meta l4proto ${p.protocol} dnat ${proto} addr . port to ${pick(endpoints, "map", destination)}`,
    ];
  };
  /** Sends a client to its previous endpoint, or picks one if its affinity has expired. */
  const affinityRules = (endpoints: readonly Endpoint[]): string[] => {
    const affinityChecks = endpoints.map(
      (e) => `${proto} saddr @${affinitySet(e)} goto ${endpointChain(e)}`,
    );
    if (endpoints.length === 1) return [...affinityChecks, `goto ${endpointChain(endpoints[0]!)}`];
    return [...affinityChecks, pick(endpoints, "vmap", (e) => `goto ${endpointChain(e)}`)];
  };
  const balance = p.affinity === undefined ? dnatRules : affinityRules;
  const addSlots = (map: string, key: readonly (string | number)[], slots: readonly Endpoint[]) =>
    slots.forEach((e, n) => elements.set(element(map, ...key, n), destination(e)));

  // If all endpoints are remote, drop instead of rejecting, because the client's retry may reach
  // another node.
  const noEndpointsVerdict =
    p.cluster.length > 0 || p.local.length > 0 ? "drop" : "goto reject-chain";
  const internal = internalEndpoints(p);
  // Most Services use only map elements, because nft rereads all chains and rules whenever one
  // changes.
  const fitsMaps = (endpoints: readonly Endpoint[]) =>
    !chainPerService && p.affinity === undefined && endpoints.length <= MAX_MAP_ENDPOINTS;
  const usesMaps = fitsMaps(internal);
  const externalMapHash =
    !p.externalPolicyLocal &&
    !p.isGateway &&
    allExternalIPs.length <= MAX_MAP_ADDRESSES &&
    fitsMaps(p.cluster)
      ? chainHash
      : undefined;
  const usesCluster = (external && !externalMapHash) || !(p.internalPolicyLocal || usesMaps);
  const usesLocal = (p.internalPolicyLocal && !usesMaps) || (external && p.externalPolicyLocal);
  if (usesCluster && p.cluster.length > 0) chains.set(clusterChain, balance(p.cluster));
  if (usesLocal && p.local.length > 0) chains.set(localChain, balance(p.local));
  for (const e of new Set([
    ...internal,
    ...(usesCluster || external ? p.cluster : []),
    ...(usesLocal ? p.local : []),
  ])) {
    elements.set(element("hairpins", e.ip, e.ip), "");
    if (p.affinity === undefined) continue;
    sets.set(
      affinitySet(e),
      `{ type ${address}; size 65535; flags dynamic,timeout; timeout ${p.affinity}s; }`,
    );
    chains.set(endpointChain(e), [
      `update @${affinitySet(e)} { ${proto} saddr }`,
      `meta l4proto ${p.protocol} dnat to ${joinHostPort(e.ip, e.port)}`,
    ]);
  }

  for (const ip of p.clusterIPs) {
    elements.set(element("cluster-ips", ip), "");
    const key = [ip, p.protocol, p.port];
    if (internal.length === 0)
      elements.set(element("no-endpoint-services", ...key), noEndpointsVerdict);
    else if (!usesMaps)
      elements.set(
        element("service-ips", ...key),
        `goto ${p.internalPolicyLocal ? localChain : clusterChain}`,
      );
    else {
      const hash = hashFor(loadBalancing, false);
      const slots = slotsOf(internal, hash);
      elements.set(
        element("service-ips", ...key),
        `goto ${hash ? hashChain("cluster-ip", hash, slots.length) : randomChain(slots.length)}`,
      );
      addSlots("endpoints", key, slots);
    }
  }
  if (!external) return;

  for (const ip of p.loadBalancerVIPs) elements.set(element("load-balancer-ips", ip), "");
  if (p.loadBalancerSourceRanges.length > 0) {
    const firewallChain = `firewall-${id}`;
    chains.set(firewallChain, [`${proto} saddr != ${setOf(p.loadBalancerSourceRanges)} drop`]);
    for (const ip of p.loadBalancerVIPs)
      elements.set(element("firewall-ips", ip, p.protocol, p.port), `goto ${firewallChain}`);
  }
  if (externalMapHash && p.cluster.length > 0) {
    const slots = slotsOf(p.cluster, externalMapHash);
    for (const ip of allExternalIPs) {
      elements.set(
        element("service-ips", ip, p.protocol, p.port),
        `goto ${hashChain("external-ip", externalMapHash, slots.length)}`,
      );
      addSlots("endpoints", [ip, p.protocol, p.port], slots);
    }
    if (p.nodePort > 0) {
      elements.set(
        element("service-nodeports", p.protocol, p.nodePort),
        `goto ${hashChain("nodeport", externalMapHash, slots.length)}`,
      );
      addSlots("nodeport-endpoints", [p.protocol, p.nodePort], slots);
    }
  } else if (p.cluster.length > 0 || (p.externalPolicyLocal && p.local.length > 0)) {
    const rules: string[] = [];
    // Pods keep their addresses.
    if (
      (p.externalPolicyLocal || p.isGateway) &&
      (detector || hasPodCidrs) &&
      p.cluster.length > 0
    ) {
      const excludeHosts = hostCidrs.map((cidr) => `${proto} saddr != ${cidr} `).join("");
      const fromPod = detector?.fromPod ?? `${proto} saddr @pod-networks`;
      rules.push(`${fromPod} ${excludeHosts}goto ${clusterChain}`);
    }
    if (!p.externalPolicyLocal) rules.push("jump mark-for-masquerade", `goto ${clusterChain}`);
    else {
      if (p.cluster.length > 0) {
        // externalTrafficPolicy Local does not apply to traffic from pods or from this node.
        const fromNode = localMatch(proto, "saddr", missingExpressions);
        rules.push(`${fromNode} jump mark-for-masquerade`, `${fromNode} goto ${clusterChain}`);
      }
      if (p.local.length > 0) rules.push(`goto ${localChain}`);
    }
    chains.set(externalChain, rules);
    for (const ip of allExternalIPs)
      elements.set(element("service-ips", ip, p.protocol, p.port), `goto ${externalChain}`);
    if (p.nodePort > 0)
      elements.set(element("service-nodeports", p.protocol, p.nodePort), `goto ${externalChain}`);
  }
  if (externalEndpoints(p).length === 0) {
    for (const ip of allExternalIPs)
      elements.set(element("no-endpoint-services", ip, p.protocol, p.port), noEndpointsVerdict);
    if (p.nodePort > 0)
      elements.set(element("no-endpoint-nodeports", p.protocol, p.nodePort), noEndpointsVerdict);
  }
}
