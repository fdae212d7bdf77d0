// Deletes conntrack entries that send UDP to removed endpoints. A TCP client notices a dead endpoint, but a UDP client does not.
import type { Family } from "../api/rules/ip.ts";
import type { Conntrack, TrackedFlow } from "../network/conntrack.ts";

/** Services' UDP frontends and backends as they are now. */
export interface UdpFrontends {
  /** "ip:port" of cluster and external addresses → backends "ip:port". */
  addresses: ReadonlyMap<string, ReadonlySet<string>>;
  /** Node port → backends. */
  nodePorts: ReadonlyMap<number, ReadonlySet<string>>;
}

/** Whether the entry belongs to a Service that no longer has its endpoint. */
export function isStale(entry: TrackedFlow, frontends: UdpFrontends, isLocal: (ip: string) => boolean): boolean {
  const backend = `${entry.backend}:${entry.backendPort}`;
  const service = frontends.addresses.get(`${entry.destination}:${entry.destinationPort}`);
  if (service) return !service.has(backend);
  const nodePort = isLocal(entry.destination) ? frontends.nodePorts.get(entry.destinationPort) : undefined;
  return nodePort !== undefined && !nodePort.has(backend);
}

/** Returns the number of deleted entries. */
export async function cleanStaleEntries(
  conntrack: Conntrack,
  family: Family,
  frontends: UdpFrontends,
  isLocal: (ip: string) => boolean,
): Promise<number> {
  if (frontends.addresses.size === 0 && frontends.nodePorts.size === 0) return 0;
  const stale = (await conntrack.list(family, "udp")).filter((e) => isStale(e, frontends, isLocal));
  await conntrack.delete(family, stale);
  return stale.length;
}
