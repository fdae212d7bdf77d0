// Felix's flags, with upstream's names and defaults.
import { duration, type Option } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { FailsafePort } from "./rules/hosts.ts";

/** An option in upstream's format: "tcp:22,udp:68". */
const ports = (fallback: string, help: string): Option<readonly FailsafePort[]> => ({
  placeholder: "PROTOCOL:PORT",
  fallback: parsePorts(fallback),
  help,
  show: (all) => all.map(({ protocol, port }) => `${protocol}:${port}`).join(),
  parse: parsePorts,
});

function parsePorts(text: string): FailsafePort[] {
  if (text === "" || text === "none") return [];
  return text.split(",").map((word) => {
    const [, protocol, port] = /^(tcp|udp):(\d{1,5})$/i.exec(word) ?? [];
    if (!protocol || Number(port) < 1 || Number(port) > 65_535)
      throw new Error('must be ports such as "tcp:22,udp:68", or "none"');
    return { protocol: protocol.toLowerCase() as FailsafePort["protocol"], port: Number(port) };
  });
}

/** The ports of BGP, etcd, Typha and the API server. */
const CLUSTER_PORTS = "tcp:179,tcp:2379,tcp:2380,tcp:5473,tcp:6443,tcp:6666,tcp:6667";

export const felixOptions = {
  failsafeInboundHostPorts: ports(
    `tcp:22,udp:68,${CLUSTER_PORTS}`,
    "inbound host ports that stay open regardless of policy",
  ),
  failsafeOutboundHostPorts: ports(
    `udp:53,udp:67,${CLUSTER_PORTS}`,
    "outbound ports that the host can reach regardless of policy",
  ),
  nftablesRefreshInterval: duration(
    180_000,
    "interval between full checks of the nftables tables, in addition to checks after a detected change",
  ),
};

/**
 * Returns the default failsafe ports plus the API server's port, which need not be 6443. A node
 * that cannot reach the API server would never receive a corrected policy.
 * @param server "HOST:PORT"
 * @param localAddresses the node's addresses; the port is open inbound only where the API server
 *   runs
 */
export function failsafePortsFor(
  server: string,
  localAddresses: ReadonlySet<string>,
): Partial<Settings<typeof felixOptions>> {
  const url = new URL(`https://${server}`);
  const { hostname } = url;
  const api: FailsafePort = { protocol: "tcp", port: urlPort(url) };
  const isLocalServer =
    hostname === "localhost" || localAddresses.has(hostname.replace(/[[\]]/g, ""));
  return {
    failsafeInboundHostPorts: [
      ...felixOptions.failsafeInboundHostPorts.fallback,
      ...(isLocalServer ? [api] : []),
    ],
    failsafeOutboundHostPorts: [...felixOptions.failsafeOutboundHostPorts.fallback, api],
  };
}

/** Like `failsafePortsFor`, for comma-separated etcd endpoints. */
export function failsafePortsForEtcd(
  endpoints: string,
  localAddresses: ReadonlySet<string>,
): Partial<Settings<typeof felixOptions>> {
  const servers = endpoints.match(/[^\s,/]+:\d+(?=[\s,/]|$)/g);
  if (!servers) return {};
  const all = servers.map((server) => failsafePortsFor(server, localAddresses));
  const merged = (
    name: "failsafeInboundHostPorts" | "failsafeOutboundHostPorts",
  ): FailsafePort[] => [
    ...new Map(
      all.flatMap((ports) => ports[name]!).map((p) => [`${p.protocol}:${p.port}`, p]),
    ).values(),
  ];
  return {
    failsafeInboundHostPorts: merged("failsafeInboundHostPorts"),
    failsafeOutboundHostPorts: merged("failsafeOutboundHostPorts"),
  };
}
