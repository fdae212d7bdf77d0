// The names of leases in etcd, such as "10.5.34.0-24", or with dual stack
// "10.5.34.0-24&fd00:5:0:22::-64" (pkg/subnet.MakeSubnetKey).
import { formatNetwork, type Network, parseNetwork } from "../../api/rules/ip.ts";

/** A lease in etcd always has an IPv4 subnet. */
export interface SubnetPair {
  ipv4: Network;
  ipv6?: Network;
}

const keyPart = (network: Network) => formatNetwork(network).replace("/", "-");

export const subnetKey = ({ ipv4, ipv6 }: SubnetPair): string =>
  keyPart(ipv4) + (ipv6 ? `&${keyPart(ipv6)}` : "");

/** Returns undefined if the name is not a subnet key. */
export function parseSubnetKey(name: string): SubnetPair | undefined {
  const match = /^([\d.]+)-(\d+)(?:&([a-f\d:.]+)-(\d+))?$/.exec(name);
  if (!match) return undefined;
  try {
    const ipv4 = parseNetwork(`${match[1]}/${match[2]}`);
    const ipv6 = match[3] === undefined ? undefined : parseNetwork(`${match[3]}/${match[4]}`);
    if (ipv4.family !== "IPv4" || (ipv6 && ipv6.family !== "IPv6")) return undefined;
    return { ipv4, ...(ipv6 ? { ipv6 } : {}) };
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}
