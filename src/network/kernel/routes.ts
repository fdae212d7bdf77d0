// Computes the `ip route` commands that reconcile the kernel's routes to other hosts' pod subnets.
import {
  formatAddress,
  formatNetwork,
  isSubnetOf,
  type Network,
  networkOf,
  parseAddress,
} from "../../api/rules/ip.ts";

export interface Route {
  subnet: Network;
  /** The gateway. Absent for a device route. */
  via?: string;
  dev: string;
  /**
   * The route's onlink flag: treat the gateway as directly reachable, even if it is outside the
   * device's subnets.
   */
  onlink: boolean;
}

/** A row of `ip -json -details route show table all`. */
export interface ListedRoute {
  type: string;
  /** "default", an address, or a network. */
  dst: string;
  gateway?: string;
  /** Absent where there are several next hops. */
  dev?: string;
  table: string;
  protocol: string;
  metric?: number;
  flags: string[];
  nexthops?: { gateway?: string; dev: string }[];
  /** The router preference, which only IPv6 routes have. */
  pref?: string;
}

/** Parses a route's destination. Returns undefined for the default route. */
export function destination(dst: string): Network | undefined {
  const [ip = "", prefix] = dst.split("/");
  const address = parseAddress(ip);
  return (
    address &&
    networkOf(
      address,
      prefix === undefined ? (address.family === "IPv4" ? 32 : 128) : Number(prefix),
    )
  );
}

/** The kernel's default metric. */
const defaultMetric = ({ family }: Network) => (family === "IPv4" ? 0 : 1024);

const formatRoute = (subnet: Network, r: ListedRoute) =>
  `${r.type} ${formatNetwork(subnet)}${r.gateway ? ` via ${r.gateway}` : ""}${r.dev ? ` dev ${r.dev}` : ""} metric ${r.metric ?? 0}`;

export interface RouteScope {
  /** Marks routes as the network's own (rtm_protocol). */
  protocol: string;
  /** Routes outside these CIDRs are never touched, unless they are desired. */
  networks: readonly Network[];
  /** Devices that the pod network owns, together with all their routes into `networks`. */
  devices: readonly string[];
}

export const isInside = (subnet: Network, networks: readonly Network[]): boolean =>
  networks.some((network) => isSubnetOf(subnet, network));

/** Returns the `ip` commands that turn `found` into `desired`. */
export function routeChanges(
  desired: readonly Route[],
  found: readonly ListedRoute[],
  { networks, devices, protocol }: RouteScope,
): string[] {
  const desiredKeys = new Set(desired.map(({ subnet }) => formatNetwork(subnet)));
  const bySubnet = new Map<string, { subnet: Network; listed: ListedRoute }[]>();
  for (const listed of found) {
    if (listed.table !== "main" || listed.protocol === "kernel") continue;
    const subnet = destination(listed.dst);
    if (!subnet) continue;
    const key = formatNetwork(subnet);
    if (!desiredKeys.has(key) && !isInside(subnet, networks)) continue;
    bySubnet.getOrInsert(key, []).push({ subnet, listed });
  }
  const changes: string[] = [];
  for (const { subnet, via, dev, onlink } of desired) {
    const key = formatNetwork(subnet);
    const sameMetric = (bySubnet.get(key) ?? []).filter(
      ({ listed }) => (listed.metric ?? 0) === defaultMetric(subnet),
    );
    bySubnet.delete(key);
    const matching = sameMetric.find(
      ({ listed: l }) =>
        l.dev === dev &&
        l.gateway === via &&
        l.flags.includes("onlink") === onlink &&
        (devices.includes(dev) || l.protocol === protocol),
    );
    // In IPv6, another route to the subnet could remain next to the new one, or make the kernel
    // reject its gateway.
    const hasOtherNextHop = ({ listed: l }: { listed: ListedRoute }) =>
      l.gateway !== via || l.dev !== dev;
    const conflicting = subnet.family === "IPv6" ? sameMetric.filter(hasOtherNextHop) : [];
    for (const { listed } of conflicting)
      changes.push(`route delete ${formatRoute(subnet, listed)}`);
    if (matching) continue;
    changes.push(
      `route replace ${key}${via === undefined ? "" : ` via ${via}`} dev ${dev}${onlink ? " onlink" : ""} protocol ${protocol}`,
    );
  }
  for (const { subnet, listed } of [...bySubnet.values()].flat())
    if (listed.protocol === protocol || (listed.dev !== undefined && devices.includes(listed.dev)))
      changes.push(`route delete ${formatRoute(subnet, listed)}`);
  return changes;
}

/** Formats an address as `ip` does, for comparison. */
export function canonicalAddress(address: string): string {
  const parsed = parseAddress(address);
  if (!parsed) throw new RangeError(`invalid IP address: ${address}`);
  return formatAddress(parsed);
}

/**
 * Blackhole routes use the highest metric, so that any other route to the subnet, such as a
 * bridge's, takes precedence.
 */
const MAX_METRIC = 4_294_967_295;

/**
 * Adds missing blackhole routes, so that packets for unassigned addresses do not follow the default
 * route.
 */
export function blackholeChanges(
  subnets: readonly Network[],
  found: readonly ListedRoute[],
): string[] {
  const existing = found.flatMap((r) =>
    r.type === "blackhole" && r.table === "main" ? [destination(r.dst)] : [],
  );
  return subnets
    .map(formatNetwork)
    .filter((subnet) => !existing.some((t) => t && formatNetwork(t) === subnet))
    .map((subnet) => `route add blackhole ${subnet} metric ${MAX_METRIC}`);
}
