// Interprets --nodeport-addresses, which selects the node addresses that serve NodePorts.
import type { FeatureGates } from "../api/features/gates.ts";
import { UsageError } from "../api/options/usage-error.ts";
import { addressBits, contains, type Family, parseAddress, parseNetwork } from "../api/rules/ip.ts";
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

/** Throws a UsageError where the list needs a feature gate that is off. */
export function checkNodePortAddresses(
  list: readonly string[] | undefined,
  gates: FeatureGates,
): void {
  if (list?.length && !gates.enabled("KubeProxyNFTablesLocalhostNodePorts"))
    throw new UsageError(
      "--nodeport-addresses needs Kubernetes 1.38, or the feature gate KubeProxyNFTablesLocalhostNodePorts in 1.37",
    );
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

/** Whether the list names localhost explicitly, rather than through a range of all addresses. */
export const includesLocalhostExplicitly = (list: readonly string[], family: Family): boolean =>
  nodePortNetworks(list, family)
    .map(parseNetwork)
    .some((network) => network.prefix > 0 && contains(network, parseAddress(localhost[family])!));
