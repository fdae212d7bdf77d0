// Selects the external interface as upstream does (pkg/ipmatch): by name or address, then by
// pattern, then by the route to an address, and otherwise by the default route.

import {
  contains,
  type Family,
  formatAddress,
  parseAddress,
  parseNetwork,
} from "../api/rules/ip.ts";
import { canonicalAddress, type ListedRoute } from "../network/kernel/routes.ts";
import { compileGoRegex } from "../platform/go-regex.ts";
import type { ExternalInterface } from "./model/types.ts";

export interface InterfaceSelector {
  /** Interface names or IP addresses, which are tried in order. */
  names?: readonly string[];
  /**
   * Regular expressions, each matched first against the interfaces' IP addresses and then against
   * their names.
   */
  patterns?: readonly string[];
  /** Selects the interface of the route to this address. */
  canReach?: string;
  /**
   * The address to advertise instead of the interface's. Without other criteria, it also selects
   * the interface.
   */
  publicIP?: string;
  publicIPv6?: string;
}

/** A row of `ip -json -details address show`. */
export interface ListedInterface {
  ifindex: number;
  ifname: string;
  mtu: number;
  flags: string[];
  addr_info: ListedAddress[];
}

export interface ListedAddress {
  family: string;
  local: string;
  scope: string;
  /** Absent flags are false. */
  deprecated?: boolean;
  dynamic?: boolean;
  temporary?: boolean;
}

export interface HostNetworkState {
  interfaces: readonly ListedInterface[];
  /** The routes of all tables. */
  routes: readonly ListedRoute[];
  /** The kernel's route to `canReach`. */
  canReachRoute?: ListedRoute & { prefsrc?: string };
}

const loopback = [parseNetwork("127.0.0.0/8"), parseNetwork("::1/128")];
const linkLocal = [parseNetwork("169.254.0.0/16"), parseNetwork("fe80::/10")];
const within = (networks: typeof loopback, ip: string) =>
  networks.some((n) => contains(n, parseAddress(ip)!));

/** An interface's addresses of one family: global before link-local, and static before dynamic. */
export function usableAddresses({ addr_info }: ListedInterface, family: Family): string[] {
  const rank = (a: ListedAddress) =>
    Number(within(linkLocal, a.local)) * 4 +
    Number(a.dynamic === true) * 2 +
    Number(a.temporary === true);
  return addr_info
    .filter(
      (a) =>
        a.family === (family === "IPv4" ? "inet" : "inet6") &&
        !a.deprecated &&
        !within(loopback, a.local),
    )
    .sort((a, b) => rank(a) - rank(b))
    .map((a) => a.local);
}

/**
 * Whether a link still matches the selected interface. With dual-stack, one of the two addresses
 * may be missing (a link flap removes IPv6 addresses), as long as the link has no other global
 * address of the same family.
 */
export function isUnchanged(link: ListedInterface, external: ExternalInterface): boolean {
  const selected = [
    { family: "IPv4" as const, address: external.address },
    { family: "IPv6" as const, address: external.addressV6 },
  ].filter(({ address }) => address !== undefined);
  const missing = selected.filter(
    ({ address }) => !link.addr_info.some((a) => a.local === address),
  );
  const replaced = missing.some(({ family }) =>
    usableAddresses(link, family).some((ip) => !within(linkLocal, ip)),
  );
  return (
    link.ifindex === external.index &&
    link.mtu === external.mtu &&
    missing.length < selected.length &&
    !replaced
  );
}

/** An interface, and any addresses that the criteria have already selected. */
interface Match {
  link: ListedInterface;
  address?: string;
  addressV6?: string;
}

function matcherOf(text: string): (candidate: string) => boolean {
  try {
    const pattern = compileGoRegex(text);
    return (candidate) => pattern.matcher(candidate).find();
  } catch (error) {
    throw new Error(
      `could not compile the IP address regex '${text}': ${(error as Error).message}`,
      { cause: error },
    );
  }
}

const describeInterfaces = (interfaces: readonly ListedInterface[], family: Family) =>
  interfaces.map((i) => `${i.ifname}:[${usableAddresses(i, family).join(" ")}]`).join(", ");

class Chooser {
  readonly #families: readonly Family[];
  readonly #state: HostNetworkState;
  constructor(families: readonly Family[], state: HostNetworkState) {
    this.#families = families;
    this.#state = state;
  }

  byNameOrAddress(name: string): Match {
    const address = parseAddress(name);
    const link = this.#state.interfaces.find((i) =>
      address
        ? i.addr_info.some((a) => canonicalAddress(a.local) === formatAddress(address))
        : i.ifname === name,
    );
    if (!link)
      throw new Error(
        `error looking up interface ${name}: ${address ? "no interface with given IP found" : "no such network interface"}`,
      );
    if (!address) return { link };
    return address.family === "IPv4"
      ? { link, address: formatAddress(address) }
      : { link, addressV6: formatAddress(address) };
  }

  byPattern(text: string): Match {
    const matches = matcherOf(text);
    for (const link of this.#state.interfaces) {
      const [first, second] = this.#families.map((family) => ({
        family,
        ip: usableAddresses(link, family).find(matches),
      }));
      const all = [first, second].filter((f) => f !== undefined);
      if (all.some((f) => f.ip === undefined)) continue;
      const addressOf = (family: Family) => all.find((f) => f.family === family)?.ip;
      const [address, addressV6] = [addressOf("IPv4"), addressOf("IPv6")];
      return { link, ...(address ? { address } : {}), ...(addressV6 ? { addressV6 } : {}) };
    }
    const link = this.#state.interfaces.find((i) => matches(i.ifname));
    if (link) return { link };
    throw new Error(
      `could not match pattern ${text} to any of the available network interfaces (${describeInterfaces(this.#state.interfaces, this.#families[0]!)})`,
    );
  }

  byRoute(canReach: string): Match {
    const { canReachRoute, interfaces } = this.#state;
    const link = interfaces.find((i) => i.ifname === canReachRoute?.dev);
    if (!link) throw new Error(`couldn't lookup route to ${canReach}`);
    const source = canReachRoute?.prefsrc;
    if (source === undefined) return { link };
    return source.includes(":") ? { link, addressV6: source } : { link, address: source };
  }

  byDefaultRoute(): Match {
    const devices = this.#families.map((family) => {
      const route = this.#state.routes.find(
        (r) =>
          r.table === "main" &&
          r.type === "unicast" &&
          r.dst === "default" &&
          (r.pref !== undefined) === (family === "IPv6"),
      );
      const dev = route?.dev ?? route?.nexthops?.[0]?.dev;
      if (!dev)
        throw new Error(
          `failed to get default ${family === "IPv6" ? "v6 " : ""}interface: unable to find default route`,
        );
      return dev;
    });
    const [first, second = first] = devices;
    if (first !== second)
      throw new Error(
        `v6 default route interface ${second} must be the same with v4 default route interface ${first}`,
      );
    const link = this.#state.interfaces.find((i) => i.ifname === first);
    if (!link) throw new Error(`no such network interface: ${first}`);
    return { link };
  }
}

/**
 * @param families The network's IP families.
 * @throws Error that lists the criteria and the available interfaces
 */
export function chooseInterface(
  selector: InterfaceSelector,
  families: readonly Family[],
  state: HostNetworkState,
): ExternalInterface {
  const { link, ...matchedAddresses } = find(selector, new Chooser(families, state));
  const external: ExternalInterface = { name: link.ifname, index: link.ifindex, mtu: link.mtu };
  for (const family of families) {
    const [local, advertised] =
      family === "IPv4"
        ? (["address", "publicIP"] as const)
        : (["addressV6", "publicIPv6"] as const);
    const usable = usableAddresses(link, family);
    const publicIP = publicAddress(selector[advertised], family);
    // Other hosts expect packets from the public address, so it is used if the interface has it.
    const address = matchedAddresses[local] ?? usable.find((ip) => ip === publicIP) ?? usable[0];
    if (address === undefined)
      throw new Error(`failed to find ${family} address for interface ${link.ifname}`);
    external[local] = address;
    external[advertised] = publicIP ?? address;
  }
  return external;
}

function publicAddress(text: string | undefined, family: Family): string | undefined {
  if (!text) return undefined;
  const address = parseAddress(text);
  if (address?.family !== family)
    throw new Error(`invalid public ${family === "IPv4" ? "IP" : "IPv6"} address: ${text}`);
  return formatAddress(address);
}

function find(selector: InterfaceSelector, chooser: Chooser): Match {
  const { names = [], patterns = [], canReach, publicIP, publicIPv6 } = selector;
  const attempts = [
    ...names.map((name) => () => chooser.byNameOrAddress(name)),
    ...patterns.map((text) => () => chooser.byPattern(text)),
    ...(canReach ? [() => chooser.byRoute(canReach)] : []),
  ];
  const advertised = publicIP || publicIPv6;
  if (attempts.length === 0)
    attempts.push(() =>
      advertised ? chooser.byNameOrAddress(advertised) : chooser.byDefaultRoute(),
    );
  const errors: string[] = [];
  for (const attempt of attempts) {
    try {
      return attempt();
    } catch (error) {
      errors.push((error as Error).message);
    }
  }
  throw new Error(`no usable interface found: ${errors.join("; ")}`);
}
