// Computes the neighbor and FDB entries of a VXLAN device.

/** A remote VXLAN tunnel endpoint. */
export interface Vtep {
  /** The VTEP's overlay address, which is the gateway to its subnet. */
  gateway: string;
  mac: string;
  /** The VTEP's underlay address. */
  host: string;
}

/** A row of `ip -json neighbour show dev DEVICE`. */
export interface ListedNeighbor {
  dst: string;
  lladdr?: string;
  state: string[];
}

/** A row of `bridge -json fdb show dev DEVICE`. */
export interface ListedForwarding {
  mac: string;
  dst?: string;
  state: string;
}

/** The `ip` commands for the neighbor table. Dynamic entries are left to expire. */
export function neighborChanges(
  device: string,
  desired: readonly Vtep[],
  found: readonly ListedNeighbor[],
): string[] {
  const current = new Map(
    found.filter((n) => n.state.includes("PERMANENT")).map((n) => [n.dst, n.lladdr]),
  );
  const changes: string[] = [];
  for (const { gateway, mac } of desired) {
    if (current.get(gateway) !== mac)
      changes.push(`neighbour replace ${gateway} lladdr ${mac} dev ${device} nud permanent`);
    current.delete(gateway);
  }
  for (const gateway of current.keys()) changes.push(`neighbour delete ${gateway} dev ${device}`);
  return changes;
}

/** The `bridge` commands for the forwarding database. */
export function forwardingChanges(
  device: string,
  desired: readonly Vtep[],
  found: readonly ListedForwarding[],
): string[] {
  const hosts = new Map(desired.map((v) => [v.mac, v.host]));
  const upToDate = new Set<string>();
  const changes: string[] = [];
  for (const { mac, dst, state } of found) {
    if (state !== "permanent" || dst === undefined) continue;
    if (hosts.get(mac) === dst) upToDate.add(mac);
    // Delete the old destination first, or frames would go to both.
    else changes.push(`fdb delete ${mac} dev ${device} dst ${dst} self`);
  }
  for (const [mac, host] of hosts)
    if (!upToDate.has(mac))
      changes.push(`fdb append ${mac} dev ${device} dst ${host} self permanent`);
  return changes;
}
