// Reads subnet.env, from which the flannel CNI plugin and the daemon's next run learn the host's
// subnet.
import { type Family, type Network, parseNetwork } from "../api/rules/ip.ts";
import { readText } from "../platform/files.ts";

export interface SubnetFile {
  /** The whole pod network. */
  network?: Network;
  /** This host's subnet of the pod network. */
  subnet?: Network;
  ipv6Network?: Network;
  ipv6Subnet?: Network;
  /** The pods' MTU. */
  mtu?: number;
  ipMasq?: boolean;
}

function readValues(path: string): Map<string, string> {
  const values = new Map<string, string>();
  for (const line of (readText(path) ?? "").split("\n")) {
    const [, name, value] = /^\s*(?:export\s+)?(FLANNEL_\w+)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    if (name) values.set(name, value!.replace(/^(["'])(.*)\1$/, "$2"));
  }
  return values;
}

/** All networks that pods get a route to: each variable can be a list. Throws for an invalid one. */
export function readPodNetworks(path: string): Network[] {
  const values = readValues(path);
  const cidrs = ["FLANNEL_NETWORK", "FLANNEL_IPV6_NETWORK"].flatMap(
    (name) => values.get(name)?.split(",") ?? [],
  );
  return [...new Set(cidrs)].map(parseNetwork);
}

/** A missing file and invalid values are ignored, because they only describe the previous run. */
export function readSubnetFile(path: string): SubnetFile {
  const values = readValues(path);
  const network = (name: string, family: Family): Network | undefined => {
    try {
      const found = parseNetwork(values.get(name) ?? "");
      return found.family === family ? found : undefined;
    } catch (error) {
      if (error instanceof RangeError) return undefined;
      throw error;
    }
  };
  const mtu = values.get("FLANNEL_MTU");
  const ipMasq = values.get("FLANNEL_IPMASQ");
  return {
    network: network("FLANNEL_NETWORK", "IPv4"),
    subnet: network("FLANNEL_SUBNET", "IPv4"),
    ipv6Network: network("FLANNEL_IPV6_NETWORK", "IPv6"),
    ipv6Subnet: network("FLANNEL_IPV6_SUBNET", "IPv6"),
    mtu: mtu && /^\d{1,6}$/.test(mtu) ? Number(mtu) : undefined,
    ipMasq: ipMasq === undefined ? undefined : ipMasq === "true",
  };
}
