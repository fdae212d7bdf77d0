// Writes subnet.env, from which the flannel CNI plugin and the daemon's next run learn
// the host's subnet (pkg/subnet.WriteSubnetFile).
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { formatAddress, formatNetwork, type Network, nthAddress } from "../../api/rules/ip.ts";
import { writeAtomic } from "../../platform/files.ts";
import type { Lease, NetworkConfig } from "../model/types.ts";

/** A subnet is written with its first host address, which is the bridge's. */
const gateway = (subnet: Network) => `${formatAddress(nthAddress(subnet, 1))}/${subnet.prefix}`;

/** Writes the file atomically, creating its directory if needed. */
export function writeSubnetFile(
  path: string,
  config: NetworkConfig,
  lease: Lease,
  mtu: number,
  ipMasq: boolean,
): void {
  const lines: string[] = [];
  if (config.ipv4 && lease.ipv4)
    lines.push(
      `FLANNEL_NETWORK=${formatNetwork(config.ipv4.network)}`,
      `FLANNEL_SUBNET=${gateway(lease.ipv4)}`,
    );
  if (config.ipv6 && lease.ipv6)
    lines.push(
      `FLANNEL_IPV6_NETWORK=${formatNetwork(config.ipv6.network)}`,
      `FLANNEL_IPV6_SUBNET=${gateway(lease.ipv6)}`,
    );
  lines.push(`FLANNEL_MTU=${mtu}`, `FLANNEL_IPMASQ=${ipMasq}`);
  mkdirSync(dirname(path), { recursive: true });
  writeAtomic(path, `${lines.join("\n")}\n`);
}
