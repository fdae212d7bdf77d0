// The model of the machine's network as one cluster sees it: what each link is, who owns each port,
// and which addresses are the cluster's. rules.ts, fuse.ts and openings.ts derive from it all that
// the kernel and the machine's firewall are told.
import { contains, type Family, familyOf, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import type { NetworkState } from "../kernel/links.ts";
import { withoutOverlaps } from "../route-sets.ts";
import { type ClusterLinks, type LinkRoles, linkRoles } from "./links.ts";
import {
  type Endpoint,
  isLoopback,
  type Listener,
  normalized,
  type Port,
  type PortClaim,
  type Socket,
} from "./ports.ts";

/** What follows from the cluster's settings. All lists may mix IP families. */
export interface GuardSettings extends ClusterLinks {
  families: readonly Family[];
  /** It identifies the cluster's processes. */
  dataDir: string;
  /** Set if not even node ports, host ports and load balancer IPs are open to other machines. */
  isPrivate: boolean;
  /** The CIDRs of pods, Services and simulated hosts. */
  inside: readonly string[];
  /** The CIDRs that the user allows to reach all of `inside`. */
  allowedSources: readonly string[];
  /** Those that the user has allowed since the guard was installed, and no longer does. */
  revokedSources?: readonly string[];
  /** The node's InternalIP. */
  nodeIp: string;
  /** The node's addresses in `inside`, which stay closed when their pod CIDR is exported. */
  nodeAddresses: readonly string[];
  /** Those whose ports are known before the start. */
  listeners: readonly Listener[];
}

/** What follows from the cluster's objects. */
export interface GuardState {
  inside: readonly string[];
  /** The CIDRs of the cluster's other machines, their routed pods, and BGP peers. */
  allowedSources: readonly string[];
  /** The add-ons' sockets behind their Services. */
  closed: readonly Endpoint[];
  /** The ports of `hostNetwork` pods and of the pod network's daemons. */
  ownPorts: readonly Port[];
  /** The endpoints of Services on the machine itself. */
  endpoints: readonly Endpoint[];
  /** Load balancer and external IPs. With nftables, they are in a set instead. */
  published: readonly Endpoint[];
  /** The CIDRs that BGP exports to routers outside the cluster. */
  exported: readonly string[];
}

export const mergeStates = (parts: readonly Partial<GuardState>[]): GuardState => ({
  inside: parts.flatMap((part) => part.inside ?? []),
  allowedSources: parts.flatMap((part) => part.allowedSources ?? []),
  closed: parts.flatMap((part) => part.closed ?? []),
  ownPorts: parts.flatMap((part) => part.ownPorts ?? []),
  endpoints: parts.flatMap((part) => part.endpoints ?? []),
  published: parts.flatMap((part) => part.published ?? []),
  exported: parts.flatMap((part) => part.exported ?? []),
});

/** The kernel's settings before any cluster changed them. */
export interface OriginalSettings {
  /** The IP families that the machine did not forward. */
  unforwarded: readonly Family[];
  /** Those whose bridged packets its firewall did not see. */
  unfiltered: readonly Family[];
}

export interface ModelInput {
  settings: GuardSettings;
  state: GuardState;
  /** Those that components have claimed since the start. */
  listeners: readonly Listener[];
  /** What listens on their ports. */
  sockets: readonly Socket[];
  network: NetworkState;
  original: OriginalSettings;
}

/** The model for one IP family. Its lists are sorted, and its CIDRs do not overlap. */
export interface Model extends Omit<ClusterLinks, "podCidrs"> {
  family: Family;
  roles: LinkRoles;
  isPrivate: boolean;
  wasForwarding: boolean;
  wasFilteringBridges: boolean;
  inside: string[];
  /** The machine may have moved to a network that overlaps the cluster's. */
  overlapped: string[];
  exported: string[];
  nodeAddresses: string[];
  peers: string[];
  allowed: string[];
  revoked: string[];
  /** The sockets that only the cluster and the sources that it admits may reach. */
  closed: Endpoint[];
  /** The ports that the cluster needs on any address of the machine. */
  ownPorts: Port[];
  /** Where the components listen on one address, or are about to. */
  sockets: Endpoint[];
  /** The endpoints of Services on the machine itself. */
  endpoints: Endpoint[];
  /** Addresses and ports of `inside` or `closed` that anyone may reach all the same. */
  published: Endpoint[];
  /** The sockets of node ports and host ports in userspace mode, on all addresses or on one. */
  relayedPorts: Port[];
  relayedEndpoints: Endpoint[];
}

export const asCidr = (ip: string): string => `${ip}/${familyOf(ip) === "IPv4" ? 32 : 128}`;

export const isWithin = (cidrs: readonly string[], ip: string): boolean =>
  cidrs.some((cidr) => contains(parseNetwork(cidr), parseAddress(ip)!));

/** What the cluster's pods and machines need of the machine, besides `ownPorts`. */
export const localEndpoints = ({ endpoints, sockets }: Model): Endpoint[] =>
  normalized([...endpoints, ...sockets]);

const keyOf = ({ ip, protocol, port }: Endpoint): string => `${ip} ${protocol} ${port}`;

function oneOf(list: readonly Endpoint[]): (endpoint: Endpoint) => boolean {
  const keys = new Set(list.map(keyOf));
  return (endpoint) => keys.has(keyOf(endpoint));
}

/** The claims' endpoints. Those without an address get `ips`. */
const on = (ips: readonly string[], claims: readonly PortClaim[]): Endpoint[] =>
  claims.flatMap(({ address, protocol, port }) =>
    (address ? [address] : ips).map((ip) => ({ ip, protocol, port })),
  );

function modelOf(family: Family, input: ModelInput, roles: LinkRoles): Model {
  const { settings, state, original } = input;
  const cidrs = (...lists: (readonly string[])[]): string[] =>
    withoutOverlaps(family, lists.flat()).sort();
  const endpoints = (list: readonly Endpoint[]): Endpoint[] =>
    normalized(list.filter(({ ip }) => familyOf(ip) === family));
  const ports = (list: readonly Port[]): Port[] =>
    normalized(list.map(({ protocol, port }) => ({ protocol, port })));
  const inside = cidrs(settings.inside, state.inside);
  const listeners = [...settings.listeners, ...input.listeners].filter(
    ({ address, isRemote }) => !isRemote && !(address && isLoopback(address)),
  );
  const overlapped = cidrs(roles.uplinkAddresses.filter((ip) => isWithin(inside, ip)).map(asCidr));
  const isInside = ({ ip }: Endpoint) => isWithin(inside, ip) && !isWithin(overlapped, ip);
  const byAccess = Object.groupBy(listeners, ({ access }) => access ?? "default");
  const { closed: unauthenticated = [], published = [], relayed = [] } = byAccess;
  const nodeIps = [settings.nodeIp, ...settings.nodeAddresses];
  const { own = [], foreign = [] } = Object.groupBy(
    input.sockets.filter(({ families }) => families.includes(family)),
    ({ isOwn }) => (isOwn ? "own" : "foreign"),
  );
  // Another program may have a component's port. The machine's firewall decides who reaches it.
  const isOwn = oneOf(on(nodeIps, own));
  const isTaken = oneOf(on(nodeIps, foreign).filter((each) => !isOwn(each)));
  // The cluster's own Services for metrics name the node's default ports, whoever has them.
  const untaken = (list: readonly Endpoint[]) => list.filter((e) => !(isTaken(e) && isInside(e)));
  const components = listeners.filter(({ address, yields }) => address || !yields);
  const reserved = on(nodeIps, components).filter((each) => !isTaken(each));
  const isPublished = oneOf(on(nodeIps, published));
  const isUnauthenticated = oneOf(on(nodeIps, unauthenticated));
  const exposed = settings.isPrivate ? [] : relayed;
  return {
    family,
    links: [...new Set([...settings.links, ...roles.plugin])],
    hasUnknownLinks: settings.hasUnknownLinks,
    roles,
    isPrivate: settings.isPrivate,
    wasForwarding: !original.unforwarded.includes(family),
    wasFilteringBridges: !original.unfiltered.includes(family),
    inside,
    overlapped,
    exported: cidrs(state.exported),
    nodeAddresses: cidrs(settings.nodeAddresses.map(asCidr)),
    peers: cidrs(state.allowedSources),
    allowed: cidrs(settings.allowedSources),
    revoked: cidrs(settings.revokedSources ?? []),
    closed: endpoints([
      // A Service that names one of them as its external IP must not open it.
      ...reserved.filter(
        (each) => isInside(each) || (isUnauthenticated(each) && !isPublished(each)),
      ),
      ...untaken(state.closed),
    ]),
    ownPorts: ports([
      // The kernel has the sockets of tunnels, which use UDP.
      ...[...own, ...relayed, ...listeners.filter(({ protocol }) => protocol !== "tcp")].filter(
        ({ address }) => !address,
      ),
      ...state.ownPorts,
    ]),
    sockets: endpoints([...reserved, ...on([], own)]),
    endpoints: endpoints(untaken([...state.endpoints, ...state.closed])),
    published: endpoints(settings.isPrivate ? [] : state.published),
    relayedPorts: ports(exposed.filter(({ address }) => !address)),
    relayedEndpoints: endpoints(on([], exposed)),
  };
}

/** Returns a model for each IP family of the cluster. */
export function modelsOf(input: ModelInput): Model[] {
  const roles = linkRoles(input.network, input.settings);
  return input.settings.families.map((family) => modelOf(family, input, roles));
}
