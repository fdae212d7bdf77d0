// Interprets --nodeport-addresses, which selects the node addresses that serve NodePorts.

import {
  addressBits,
  contains,
  type Family,
  type Network,
  parseAddress,
  parseNetwork,
} from "../api/rules/ip.ts";
import { addressesOf, familySyntax, networksOf } from "./family.ts";

const keywords = ["primary", "localhost", "all"];
const allAddresses: Record<Family, string> = { IPv4: "0.0.0.0/0", IPv6: "::/0" };
export const localhost: Record<Family, string> = { IPv4: "127.0.0.1", IPv6: "::1" };

/** Throws an Error for a value that is neither a CIDR nor a keyword. */
export function parseNodePortAddresses(text: string): string[] {
  const list = text.split(",").filter(Boolean);
  for (const entry of list.filter((e) => !keywords.includes(e))) {
    try {
      parseNetwork(entry);
    } catch (cause) {
      throw new Error(
        `${JSON.stringify(entry)} must be a valid CIDR or one of the keywords ${keywords.join(", ")}`,
        { cause },
      );
    }
  }
  return list;
}

/**
 * The CIDRs of one family. As upstream, a family that the list does not mention uses all addresses.
 * @param nodeIPs The node's addresses, with each family's primary one first.
 */
export function nodePortNetworks(
  list: readonly string[],
  family: Family,
  nodeIPs: readonly string[] = [],
): string[] {
  const entries = list.filter(
    (entry) => keywords.includes(entry) || networksOf(family, [entry]).length > 0,
  );
  if (entries.length === 0) return [allAddresses[family]];
  return entries.flatMap((entry) => {
    if (entry === "all") return [allAddresses[family]];
    if (entry === "localhost") return [family === "IPv4" ? familySyntax.IPv4.loopback : "::1/128"];
    if (entry !== "primary") return [entry];
    return addressesOf(family, nodeIPs)
      .slice(0, 1)
      .map((ip) => `${ip}/${addressBits(family)}`);
  });
}

const networksWithLocalhost = (list: readonly string[], family: Family): Network[] =>
  nodePortNetworks(list, family)
    .map(parseNetwork)
    .filter((network) => contains(network, parseAddress(localhost[family])!));

export const includesLocalhost = (list: readonly string[], family: Family): boolean =>
  networksWithLocalhost(list, family).length > 0;

/** Whether the list names localhost explicitly, rather than through a range of all addresses. */
export const includesLocalhostExplicitly = (list: readonly string[], family: Family): boolean =>
  networksWithLocalhost(list, family).some((network) => network.prefix > 0);

/** The addresses among `own` that the list selects. */
export function selectedAddresses(
  list: readonly string[],
  own: readonly string[],
  nodeIPs?: readonly string[],
): string[] {
  return own.filter((ip) => {
    const address = parseAddress(ip)!;
    return nodePortNetworks(list, address.family, nodeIPs).some((cidr) =>
      contains(parseNetwork(cidr), address),
    );
  });
}

/** Whether the list has entries, and none of them selects one of the addresses `own`. */
export function matchesNoAddress(
  list: readonly string[],
  own: readonly string[],
  nodeIPs?: readonly string[],
): boolean {
  // A family that the list does not mention is served anyway, but is not what the user asked for.
  const isMentioned = (ip: string): boolean =>
    list.some((entry) => keywords.includes(entry) || entry.includes(":") === ip.includes(":"));
  return list.length > 0 && selectedAddresses(list, own.filter(isMentioned), nodeIPs).length === 0;
}
