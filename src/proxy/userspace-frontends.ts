// Turns a Service's ports into the relay's frontends and the routes that lead to them.
import {
  addressBits,
  contains,
  type Family,
  familyOf,
  parseAddress,
  parseNetwork,
} from "../api/rules/ip.ts";
import type { Backend, Frontend, Pool } from "../network/relay/model.ts";
import type { VirtualPort } from "../network/virtual-addresses.ts";
import { hashFor } from "./load-balancing.ts";
import { type Endpoint, internalEndpoints, type ServicePort } from "./service-ports.ts";

/** The node's network in one IP family. All but `nodePortAddresses` are lists of CIDRs. */
export interface NodeNetwork {
  family: Family;
  podCidrs: readonly string[];
  /** The entries of `podCidrs` that hold worker nodes. */
  hostCidrs: readonly string[];
  serviceCidrs: readonly string[];
  /** The node's own addresses. */
  localNetworks: readonly string[];
  /** The addresses on which node ports listen. */
  nodePortAddresses: readonly string[];
  /** A file of the network namespace of the addresses that the node does not have. */
  netns: string;
}

export interface ServicePlan {
  frontends: Frontend[];
  /** Addresses that belong to the Service alone, so that their other ports are refused. */
  addresses: string[];
  /** Ports of addresses that may be another machine's. */
  ports: VirtualPort[];
}

export const isIn = (cidrs: readonly string[], ip: string): boolean =>
  cidrs.some((cidr) => contains(parseNetwork(cidr), parseAddress(ip)!));

/** Source ranges that allow the node also have the load balancer's IPs, without a prefix length. */
const asCidr = (range: string): string =>
  range.includes("/") ? range : `${range}/${addressBits(familyOf(range))}`;

const backendsOf = (endpoints: readonly Endpoint[]): Backend[] =>
  endpoints.map(({ ip, port }) => ({ ip, port }));

/** externalTrafficPolicy Local does not apply to traffic from pods or from this node. */
function externalPools(p: ServicePort, network: NodeNetwork): Pool[] {
  const cluster = backendsOf(p.cluster);
  if (!p.externalPolicyLocal) return [{ backends: cluster }];
  const local = backendsOf(p.local);
  return [
    { clients: network.localNetworks, backends: cluster },
    { clients: network.hostCidrs, backends: local },
    { clients: network.podCidrs, backends: cluster },
    { backends: local },
  ];
}

/** Without a socket, the kernel refuses the clients. */
const hasBackends = ({ pools, serving = [] }: Frontend): boolean =>
  serving.length > 0 || pools.some(({ backends }) => backends.length > 0);

function addPort(plan: ServicePlan, p: ServicePort, network: NodeNetwork): void {
  const { protocol, port } = p;
  const isOwn = (ip: string): boolean => isIn(network.localNetworks, ip);
  for (const ip of p.clusterIPs) if (!isOwn(ip)) plan.addresses.push(ip);
  if (protocol === "sctp") return;
  const group = `${network.family} ${p.namespace}/${p.service}/${protocol}/${p.portName}`;
  const affinity = p.affinity === undefined ? undefined : { group, seconds: p.affinity };
  const at = (ip: string) => ({ ip, port, netns: isOwn(ip) ? undefined : network.netns });
  const serving = p.serving && backendsOf(p.serving);
  const internal = {
    protocol,
    serving,
    affinity,
    hash: hashFor(p.loadBalancing, false),
    pools: [{ backends: backendsOf(internalEndpoints(p)) }],
  };
  const external = {
    protocol,
    serving,
    affinity,
    hash: hashFor(p.loadBalancing, true),
    pools: externalPools(p, network),
  };
  const frontends: Frontend[] = p.clusterIPs.map((ip) => ({ ...internal, ...at(ip) }));
  for (const ip of [...p.externalIPs, ...p.loadBalancerVIPs]) {
    // An endpoint on the host's network serves this port itself, and the relay would call itself.
    if ([...p.cluster, ...p.local].some((e) => e.ip === ip && e.port === port)) continue;
    const isFiltered = p.loadBalancerVIPs.includes(ip) && p.loadBalancerSourceRanges.length > 0;
    const allowedClients = isFiltered ? p.loadBalancerSourceRanges.map(asCidr) : undefined;
    frontends.push({ ...external, ...at(ip), allowedClients });
    if (isOwn(ip)) continue;
    if (isIn(network.serviceCidrs, ip)) plan.addresses.push(ip);
    else plan.ports.push({ ip, protocol, port });
  }
  if (p.nodePort > 0)
    for (const ip of network.nodePortAddresses)
      frontends.push({ ...external, ip, port: p.nodePort });
  plan.frontends.push(...frontends.filter(hasBackends));
}

/** @param ports of the network's family. SCTP ports get no frontend */
export function planService(ports: readonly ServicePort[], network: NodeNetwork): ServicePlan {
  const plan: ServicePlan = { frontends: [], addresses: [], ports: [] };
  for (const port of ports) addPort(plan, port, network);
  return { ...plan, addresses: [...new Set(plan.addresses)] };
}

const anyAddress: Record<Family, string> = { IPv4: "0.0.0.0", IPv6: "::" };

/**
 * The addresses on which node ports listen.
 * @param allowed the CIDRs of --nodeport-addresses
 */
export function nodePortAddresses(
  family: Family,
  allowed: readonly string[],
  localNetworks: readonly string[],
  servesLoopback: boolean,
): string[] {
  const limited = allowed.filter((cidr) => parseNetwork(cidr).prefix > 0);
  const allowsAll = limited.length < allowed.length;
  if (allowsAll && servesLoopback) return [anyAddress[family]];
  return localNetworks.flatMap((cidr) => {
    const ip = cidr === "127.0.0.0/8" ? "127.0.0.1" : cidr.split("/")[0]!;
    const isLoopback = ip === "127.0.0.1" || ip === "::1";
    return isIn(limited, ip) || (allowsAll && !isLoopback) ? [ip] : [];
  });
}
