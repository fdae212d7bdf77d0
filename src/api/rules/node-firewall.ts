// What a node reports about its machine's own firewall and its node ports, for `kubun reach`.
import type * as core from "../gen/core/v1.ts";

/** Has a NodeFirewall as JSON, on the Node of a machine whose firewall drops input by default. */
export const FIREWALL_ANNOTATION = "kubun.dev/firewall";

/** Begins each answer of `findFirewallDoubt`. */
export const FIREWALL_DOUBT = "the firewall of node";

export interface NodeFirewall {
  /** Such as "ip filter INPUT". */
  chain: string;
  /** The machine's. */
  addresses: readonly string[];
  /** What kubun opens there for pods: "10250/tcp", or "192.0.2.1 5432/tcp" for one address. */
  open: readonly string[];
}

/** A node writes its own annotation, so it may be anything. */
function firewallOf({ metadata }: core.Node): NodeFirewall | undefined {
  try {
    const found = JSON.parse(metadata.annotations?.[FIREWALL_ANNOTATION] ?? "") as NodeFirewall;
    return Array.isArray(found.addresses) && Array.isArray(found.open) ? found : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Says why a pod's connection to a machine's own port depends on that machine's firewall, if it does.
 * @param protocol in lower case
 */
export function findFirewallDoubt(
  nodes: readonly core.Node[],
  ip: string,
  protocol: string,
  port: number,
): string | undefined {
  const name = `${port}/${protocol}`;
  for (const node of nodes) {
    const { chain, addresses = [], open = [] } = firewallOf(node) ?? {};
    if (addresses.includes(ip) && !open.includes(name) && !open.includes(`${ip} ${name}`))
      return `${FIREWALL_DOUBT} ${node.metadata.name} (${chain}) drops port ${name}, unless a rule of yours accepts it. kubun opens it if it is a Service's endpoint, or if a hostNetwork pod declares it`;
  }
  return undefined;
}

/** Lists the CIDRs in which a node serves node ports, with commas. Absent if it has no limit. */
export const NODE_PORTS_ANNOTATION = "kubun.dev/nodeport-addresses";
