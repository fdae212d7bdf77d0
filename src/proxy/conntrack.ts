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
      const backends = new Set(p.serving?.map((e) => `${e.ip}:${e.port}`));
      for (const ip of [...p.clusterIPs, ...p.externalIPs, ...p.loadBalancerVIPs])
        addresses.set(`${ip}:${p.port}`, backends);
      if (p.nodePort > 0) nodePorts.set(p.nodePort, backends);
    }
  }
  return { addresses, nodePorts };
}

/**
 * Whether a conntrack entry sends a Service's traffic to an address that is not one of the
 * Service's serving endpoints.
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

/** The earlier versions of a Service's ports whose flows are still followed. */
const MAX_RETIRED_PORTS = 16;

const isUdp = ({ protocol }: ServicePort): boolean => protocol === "udp";
const frontendsOf = (p: ServicePort): string =>
  JSON.stringify([p.clusterIPs, p.externalIPs, p.loadBalancerVIPs, p.port, p.nodePort]);

/** Collects the UDP ports whose flows have to be checked. */
export class UdpChanges {
  readonly #current: ReadonlyMap<string, readonly ServicePort[]>;
  readonly #changed = new Set<string>();
  /** Deleted ports, which have only stale flows. */
  readonly #deleted: ServicePort[] = [];
  /**
   * By Service key, ports as they were before their numbers or addresses changed. Their flows last
   * for as long as the endpoint serves.
   */
  readonly #retired = new Map<string, ServicePort[]>();

  /** @param current the ports by Service key, which the caller keeps up to date */
  constructor(current: ReadonlyMap<string, readonly ServicePort[]>) {
    this.#current = current;
  }

  record(key: string, before: readonly ServicePort[], after: readonly ServicePort[]): void {
    if (!before.some(isUdp) && !after.some(isUdp)) return;
    this.#changed.add(key);
    const retired: ServicePort[] = [];
    for (const port of [...(this.#retired.get(key) ?? []), ...before.filter(isUdp)]) {
      const successor = after.find((p) => isUdp(p) && p.portName === port.portName);
      if (!successor) this.#deleted.push({ ...port, serving: [] });
      else if (frontendsOf(successor) !== frontendsOf(port))
        retired.push({ ...port, serving: successor.serving });
    }
    if (retired.length > 0) this.#retired.set(key, retired.slice(-MAX_RETIRED_PORTS));
    else this.#retired.delete(key);
  }

  recordAll(): void {
    for (const [key, ports] of this.#current) if (ports.some(isUdp)) this.#changed.add(key);
  }

  /** The ports that have changed since the last call. A later one overrides an earlier one. */
  take(): (readonly ServicePort[])[] {
    const retired = [...this.#changed].flatMap((key) => this.#retired.get(key) ?? []);
    const former = [...this.#deleted.splice(0), ...retired];
    // Any Service may have the frontend of a former port by now.
    if (former.length > 0) this.recordAll();
    const changed = Array.from(this.#changed, (key) => this.#current.get(key) ?? []);
    this.#changed.clear();
    return [former, ...changed].filter((ports) => ports.length > 0);
  }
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
