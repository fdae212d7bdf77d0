// Computes the commands that restore bridges, their ports, and static routes. It only adds what is
// missing.
import { formatNetwork, parseNetwork } from "../../api/rules/ip.ts";
import type { ListedAddresses } from "./addresses.ts";
import type { ListedRoute } from "./routes.ts";

/** A row of `ip -json address show`. */
export interface ListedLink extends ListedAddresses {
  ifname: string;
  ifalias?: string;
  /** The MAC address. */
  address?: string;
  flags: string[];
  master?: string;
  /** The interface that a VLAN or macvlan is on, or the other end of a veth. */
  link?: string | null;
  /** Absent for a physical interface. */
  linkinfo?: { info_kind?: string };
}

export interface NetworkState {
  links: ReadonlyMap<string, ListedLink>;
  routes: readonly ListedRoute[];
  /** IPv4's policy routing rules. */
  rules: readonly { table?: string }[];
}

export interface StaticRoute {
  type?: "unreachable";
  /** As `ip` prints it: a host route has no prefix length. */
  dst: string;
  via?: string;
  dev?: string;
  src?: string;
  table?: string;
  metric?: number;
  protocol?: string;
}

export interface LinkConfig {
  /** An address without a prefix length gets no route. */
  bridges?: readonly { name: string; mac: string; addresses: readonly string[] }[];
  /**
   * The host-side interfaces of veth pairs. They are reattached and brought up, but the caller has to
   * recreate a deleted veth.
   */
  ports?: readonly { name: string; bridge?: string | undefined }[];
  routes?: readonly StaticRoute[];
  rules?: readonly { priority: number; to: string; table: string }[];
}

/** `append` leaves other programs' routes to the same destination in place. */
export const routeCommand = (
  verb: "append" | "replace",
  { type, dst, ...options }: StaticRoute,
): string => ["route", verb, type ?? [], dst, ...Object.entries(options)].flat().join(" ");

const keyOf = ({ type = "unicast", dst, dev, table = "main" }: StaticRoute | ListedRoute): string =>
  `${table} ${dst} ${type === "unicast" ? dev : type}`;

/**
 * Returns the prefix route that the kernel adds along with an address. The kernel does not restore
 * it if it is deleted.
 */
function prefixRoute(dev: string, address: string): StaticRoute {
  const options = address.includes(":") ? { metric: 256 } : { src: address.split("/")[0]! };
  return { dst: formatNetwork(parseNetwork(address)), dev, protocol: "kernel", ...options };
}

/** Returns the `ip` commands that add the missing bridges, ports, routes and rules. */
export function linkConfigChanges(
  { bridges = [], ports = [], routes = [], rules = [] }: LinkConfig,
  found: NetworkState,
): string[] {
  const commands: string[] = [];
  const prefixRoutes: StaticRoute[] = [];
  const exists = (name: string): boolean =>
    found.links.has(name) || bridges.some((bridge) => bridge.name === name);
  const isUp = (name: string): boolean => found.links.get(name)?.flags.includes("UP") ?? false;
  for (const { name, mac, addresses } of bridges) {
    const link = found.links.get(name);
    if (!link) commands.push(`link add ${name} address ${mac} type bridge`);
    for (const address of addresses) {
      const isAssigned = link?.addr_info.some(({ local, prefixlen }) =>
        [local, `${local}/${prefixlen}`].includes(address),
      );
      if (!isAssigned)
        commands.push(
          `address replace ${address} dev ${name}${address.includes(":") ? " nodad" : ""}`,
        );
      else if (isUp(name) && address.includes("/")) prefixRoutes.push(prefixRoute(name, address));
    }
    if (!isUp(name)) commands.push(`link set ${name} up`);
  }
  for (const { name, bridge } of ports.filter(({ name }) => exists(name))) {
    if (bridge && exists(bridge) && found.links.get(name)!.master !== bridge)
      commands.push(
        `link set ${name} master ${bridge}`,
        `link set ${name} type bridge_slave hairpin on`,
      );
    if (!isUp(name)) commands.push(`link set ${name} up`);
  }
  const present = new Set(found.routes.map(keyOf));
  for (const route of [...prefixRoutes, ...routes])
    if (!present.has(keyOf(route)) && (!route.dev || exists(route.dev)))
      commands.push(routeCommand("append", route));
  for (const { priority, to, table } of rules)
    if (!found.rules.some((rule) => rule.table === table))
      commands.push(`rule add priority ${priority} to ${to} lookup ${table}`);
  return commands;
}
