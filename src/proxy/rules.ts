// What one service puts into the table: chains, sets and elements of maps, named
// as kube-proxy's nftables mode names them.
import { createHash } from "node:crypto";
import type { Family } from "../api/rules/ip.ts";
import type { Maglev } from "../network/maglev/maglev.ts";
import type { NftPiece } from "../network/table.ts";
import { hostPort, words } from "./family.ts";
import type { Endpoint, ServicePort } from "./service-ports.ts";

interface Piece extends NftPiece {
  chains: Map<string, string[]>;
  sets: Map<string, string>;
  elements: Map<string, string>;
}

export interface RuleContext {
  family: Family;
  /** Whether the table knows where pods have their addresses. */
  hasPods: boolean;
  /** Networks that the table has among those of pods, and that are other nodes'. */
  hostCidrs?: readonly string[];
  /** As in TableOptions. */
  chainPerService?: boolean | undefined;
  maglev: Maglev;
}

const BASE32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

/** Eight letters and digits that keep names apart which the table would not. */
function hashOf(text: string): string {
  const digest = createHash("sha256").update(text).digest();
  let out = "";
  for (let bit = 0; bit < 40; bit += 5) {
    const word = ((digest[bit >> 3]! << 8) | (digest[(bit >> 3) + 1] ?? 0)) >> (11 - (bit & 7));
    out += BASE32[word & 31];
  }
  return out;
}

/** The most endpoints of a Service that needs no chain of its own. */
export const MOST_SPREAD = 100;
/** The chain that sends to one of so many endpoints of whatever Service. */
export const spreadChain = (endpoints: number): string => `to-one-of-${endpoints}`;

/** Key of an element: the map it belongs to, then the key in nft's words. */
const element = (map: string, ...key: (string | number)[]) => `${map} ${key.join(" . ")}`;
const setOf = (list: readonly string[]) => `{ ${list.join(", ")} }`;

/** Slots that are next to each other and stand for the same backend become one interval. */
export function intervals(table: ArrayLike<number>, target: (backend: number) => string): string {
  const parts: string[] = [];
  for (let from = 0; from < table.length; ) {
    let to = from;
    while (to + 1 < table.length && table[to + 1] === table[from]) to++;
    parts.push(`${from === to ? from : `${from}-${to}`} : ${target(table[from]!)}`);
    from = to + 1;
  }
  return parts.join(", ");
}

/** The rules of one service. Nothing where it has no address of our family. */
export function servicePiece(ports: readonly ServicePort[], context: RuleContext): NftPiece {
  const piece: Piece = { chains: new Map(), sets: new Map(), elements: new Map() };
  for (const port of ports) addPort(piece, port, context);
  return piece;
}

function addPort(piece: Piece, p: ServicePort, { family, hasPods, hostCidrs = [], chainPerService, maglev }: RuleContext): void {
  const { ip: proto, address } = words[family];
  const { chains, elements, sets } = piece;
  const name = `${p.namespace}/${p.service}/${p.protocol}/${p.portName}`;
  const id = `${hashOf(name)}-${name}`;
  const clusterChain = `service-${id}`;
  const localChain = `local-${id}`;
  const externalChain = `external-${id}`;
  // No name in nftables has a colon.
  const nameOf = (e: Endpoint) => `${name}__${e.ip.replaceAll(":", ".")}/${e.port}`;
  const endpointChain = (e: Endpoint) => `endpoint-${hashOf(`${name}__${e.ip}/${e.port}`)}-${nameOf(e)}`;
  // A set's timeout can't be changed, so another timeout is another set.
  const affinitySet = (e: Endpoint) => `affinity-${hashOf(`${name}__${e.ip}/${e.port}__${p.affinity}`)}-${nameOf(e)}`;
  const outerIPs = [...p.externalIPs, ...p.balancerIPs];

  // Services of the same endpoints send the same client to different ones.
  const seed = () => `seed 0x${(Number.parseInt(createHash("sha256").update(id).digest("hex").slice(0, 8), 16) || 1).toString(16)}`;
  const place = (e: Endpoint) => `${e.ip} . ${e.port}`;
  /** A rule alone, without a chain for each endpoint: with a hundred thousand of those the kernel would be busy for minutes. */
  const spread = (endpoints: readonly Endpoint[]): string[] => {
    const [first] = endpoints;
    if (endpoints.length === 1) return [`meta l4proto ${p.protocol} dnat to ${hostPort(first!.ip, first!.port)}`];
    const to = `meta l4proto ${p.protocol} dnat ${proto} addr . port to`;
    if (outerIPs.length === 0)
      return [
        `${to} numgen random mod ${endpoints.length} map { ${intervals(
          endpoints.map((_, i) => i),
          (i) => place(endpoints[i]!),
        )} }`,
      ];
    // What comes from outside may change the node on its way, and finds the same endpoint there.
    const table = maglev.table(endpoints.map((e) => `${e.ip}:${e.port}`));
    return [`${to} jhash ${proto} saddr . th sport mod ${table.length} ${seed()} map { ${intervals(table, (i) => place(endpoints[i]!))} }`];
  };
  /** A client goes where it went before; after its time, as at first, to any. */
  const stick = (endpoints: readonly Endpoint[]): string[] => {
    const known = endpoints.map((e) => `${proto} saddr @${affinitySet(e)} goto ${endpointChain(e)}`);
    if (endpoints.length === 1) return [...known, `goto ${endpointChain(endpoints[0]!)}`];
    const map = intervals(
      endpoints.map((_, i) => i),
      (i) => `goto ${endpointChain(endpoints[i]!)}`,
    );
    return [...known, `numgen random mod ${endpoints.length} vmap { ${map} }`];
  };
  const balance = p.affinity === undefined ? spread : stick;

  const external = p.nodePort > 0 || outerIPs.length > 0;
  // With endpoints elsewhere only, packets are dropped rather than refused: the client may come back to another node.
  const none = p.cluster.length > 0 || p.local.length > 0 ? "drop" : "goto reject-chain";
  const internal = p.internalLocal ? p.local : p.cluster;
  // Most Services are elements of maps alone: nft reads all chains and rules again for each change of one.
  const isPlain = !chainPerService && p.affinity === undefined && internal.length <= MOST_SPREAD;
  const usesCluster = external || !(p.internalLocal || isPlain);
  const usesLocal = (p.internalLocal && !isPlain) || (external && p.externalLocal);
  if (usesCluster && p.cluster.length > 0) chains.set(clusterChain, balance(p.cluster));
  if (usesLocal && p.local.length > 0) chains.set(localChain, balance(p.local));
  for (const e of new Set([...internal, ...(usesCluster ? p.cluster : []), ...(usesLocal ? p.local : [])])) {
    elements.set(element("hairpins", e.ip, e.ip), "");
    if (p.affinity === undefined) continue;
    sets.set(affinitySet(e), `{ type ${address}; size 65535; flags dynamic,timeout; timeout ${p.affinity}s; }`);
    chains.set(endpointChain(e), [
      `update @${affinitySet(e)} { ${proto} saddr }`,
      `meta l4proto ${p.protocol} dnat to ${hostPort(e.ip, e.port)}`,
    ]);
  }

  for (const ip of p.clusterIPs) {
    elements.set(element("cluster-ips", ip), "");
    const key = [ip, p.protocol, p.port];
    if (internal.length === 0) elements.set(element("no-endpoint-services", ...key), none);
    else if (!isPlain) elements.set(element("service-ips", ...key), `goto ${p.internalLocal ? localChain : clusterChain}`);
    else {
      elements.set(element("service-ips", ...key), `goto ${spreadChain(internal.length)}`);
      internal.forEach((e, n) => elements.set(element("endpoints", ...key, n), place(e)));
    }
  }
  if (!external) return;

  for (const ip of p.balancerIPs) elements.set(element("load-balancer-ips", ip), "");
  if (p.balancerSources.length > 0) {
    const firewallChain = `firewall-${id}`;
    chains.set(firewallChain, [`${proto} saddr != ${setOf(p.balancerSources)} drop`]);
    for (const ip of p.balancerIPs) elements.set(element("firewall-ips", ip, p.protocol, p.port), `goto ${firewallChain}`);
  }
  if (p.cluster.length > 0 || (p.externalLocal && p.local.length > 0)) {
    const rules: string[] = [];
    if (!p.externalLocal) rules.push("jump mark-for-masquerade", `goto ${clusterChain}`);
    else {
      if (p.cluster.length > 0) {
        // From a pod or this node the client's address does not matter as it does from outside.
        const noHost = hostCidrs.map((cidr) => `${proto} saddr != ${cidr} `).join("");
        if (hasPods) rules.push(`${proto} saddr @pod-networks ${noHost}goto ${clusterChain}`);
        rules.push("fib saddr type local jump mark-for-masquerade", `fib saddr type local goto ${clusterChain}`);
      }
      if (p.local.length > 0) rules.push(`goto ${localChain}`);
    }
    chains.set(externalChain, rules);
    for (const ip of outerIPs) elements.set(element("service-ips", ip, p.protocol, p.port), `goto ${externalChain}`);
    if (p.nodePort > 0) elements.set(element("service-nodeports", p.protocol, p.nodePort), `goto ${externalChain}`);
  }
  if ((p.externalLocal ? p.local : p.cluster).length === 0) {
    for (const ip of outerIPs) elements.set(element("no-endpoint-services", ip, p.protocol, p.port), none);
    if (p.nodePort > 0) elements.set(element("no-endpoint-nodeports", p.protocol, p.nodePort), none);
  }
}
