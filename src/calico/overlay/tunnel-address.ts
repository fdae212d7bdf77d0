// A node's own address on a tunnel device.
import { type Address, contains, type Family, parseNetwork } from "../../api/rules/ip.ts";
import type { Ipam } from "../ipam/mod.ts";
import type { IpPool } from "../ipam/model/resources.ts";
import { allows, isAllocatable, selectsNode } from "../ipam/pools.ts";

export interface TunnelAddressRequest {
  family: Family;
  node: string;
  handle: string;
  /** Upstream's name for the allocation, such as "vxlanTunnelAddress". */
  type: string;
  nodeLabels: Readonly<Record<string, string>>;
  /** The family's pools that use the tunnel. */
  pools: readonly IpPool[];
  /** The address on the Node, with which the device can be repaired while the datastore is down. */
  published: Address | undefined;
}

/** Keeps the address while its pool is enabled and selects the node, or no other pool does. */
export async function ensureTunnelAddress(
  ipam: Ipam,
  { type, pools, nodeLabels, published, ...owner }: TunnelAddressRequest,
): Promise<Address> {
  const assigned = await ipam
    .addressesOf(owner.handle)
    .catch((error: unknown) => (published ? [published] : Promise.reject(error)));
  const enabled = pools.filter((pool) => isAllocatable(pool) && allows(pool, "Tunnel"));
  const selecting = enabled.filter((pool) => selectsNode(pool, nodeLabels));
  const preferred = [selecting, enabled].find((list) => list.length > 0) ?? pools;
  const cidrs = preferred.map(({ spec }) => spec.cidr);
  const address =
    assigned.find((one) => cidrs.some((cidr) => contains(parseNetwork(cidr), one))) ??
    (await ipam.assign({ ...owner, use: "Tunnel", pools: cidrs, attributes: { type } }));
  const stale = assigned.filter((one) => one !== address);
  if (stale.length > 0) await ipam.releaseHandle(owner.handle, stale);
  return address;
}
