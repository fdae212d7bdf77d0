// Keeps the routes of removed frontends for the connections that are still open, as conntrack keeps
// their translation in the nftables mode.
import { formatAddress } from "../api/rules/ip.ts";
import type { VirtualPort } from "../network/virtual-addresses.ts";
import type { TcpConnection, TcpEnd } from "../platform/linux/tcp-connections.ts";

export interface ServiceRoutes {
  addresses: readonly string[];
  ports: readonly VirtualPort[];
}

/** The kernel checks policy rules one by one. With more connections, their whole port is kept. */
const MAX_CONNECTION_RULES = 256;

const ipOf = ({ ip }: TcpEnd): string =>
  formatAddress({
    family: ip.length === 4 ? "IPv4" : "IPv6",
    value: BigInt(`0x${Buffer.from(ip).toString("hex")}`),
  });

const keyOf = ({ ip, port }: Pick<VirtualPort, "ip" | "port">): string => `${ip} ${port}`;

const tcpPortsOf = ({ ports }: ServiceRoutes): Set<string> =>
  new Set(ports.filter(({ protocol }) => protocol === "tcp").map(keyOf));

/**
 * Returns the routes that `desired` lacks, and that open connections need.
 * @param list returns the connections of the Services' namespace. Called only if a route would go
 */
export async function drainingRoutes(
  current: ServiceRoutes,
  desired: ServiceRoutes,
  list: () => Promise<readonly TcpConnection[]>,
): Promise<ServiceRoutes> {
  const removedAddresses = new Set(current.addresses).difference(new Set(desired.addresses));
  const removedPorts = tcpPortsOf(current).difference(tcpPortsOf(desired));
  if (removedAddresses.size + removedPorts.size === 0) return { addresses: [], ports: [] };
  const connections = (await list()).map(({ local, remote }) => ({
    ip: ipOf(local),
    protocol: "tcp",
    port: local.port,
    client: { ip: ipOf(remote), port: remote.port },
  }));
  // The port may be another machine's now, which new connections have to reach.
  const ports = connections.filter((connection) => removedPorts.has(keyOf(connection)));
  return {
    addresses: [...removedAddresses.intersection(new Set(connections.map(({ ip }) => ip)))],
    ports:
      ports.length > MAX_CONNECTION_RULES ? ports.map(({ client: _, ...port }) => port) : ports,
  };
}
