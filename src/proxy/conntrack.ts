// Deletes conntrack entries that send UDP to removed endpoints. A TCP client notices a dead
// endpoint, but a UDP client does not.
import type { Family } from "../api/rules/ip.ts";
import type { Conntrack, TrackedFlow } from "../network/conntrack.ts";
import type { ServicePort } from "./service-ports.ts";

/** Services' UDP frontends and backends as they are now. */
export interface UdpFrontends {
  /** "ip:port" of cluster and external addresses → backends "ip:port". */
  addresses: ReadonlyMap<string, ReadonlySet<string>>;
  /** Node port → backends. */
  nodePorts: ReadonlyMap<number, ReadonlySet<string>>;
}

export function udpFrontends(services: Iterable<readonly ServicePort[]>): UdpFrontends {
  const addresses = new Map<string, Set<string>>();
  const nodePorts = new Map<number, Set<string>>();
  for (const ports of services) {
    for (const p of ports) {
      if (p.protocol !== "udp") continue;
      const backends = new Set([...p.cluster, ...p.local].map((e) => `${e.ip}:${e.port}`));
      for (const ip of [...p.clusterIPs, ...p.externalIPs, ...p.loadBalancerVIPs])
        addresses.set(`${ip}:${p.port}`, backends);
      if (p.nodePort > 0) nodePorts.set(p.nodePort, backends);
    }
  }
  return { addresses, nodePorts };
}

/**
 * Whether a conntrack entry sends a Service's traffic to an address that is not one of the
 * Service's current endpoints.
 */
export function isStale(
  entry: TrackedFlow,
  frontends: UdpFrontends,
  isLocal: (ip: string) => boolean,
): boolean {
  const backend = `${entry.backend}:${entry.backendPort}`;
  const service = frontends.addresses.get(`${entry.destination}:${entry.destinationPort}`);
  if (service) return !service.has(backend);
  const nodePort = isLocal(entry.destination)
    ? frontends.nodePorts.get(entry.destinationPort)
    : undefined;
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
