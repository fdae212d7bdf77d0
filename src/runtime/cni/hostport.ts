// Host ports of pods, in an nftables table per pod, for networks whose plugins
// don't do it (Debian's portmap plugin needs iptables).
import { existsSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { formatAddress, parseAddress } from "../../api/rules/ip.ts";
import type { CniPlugin, CniProgram } from "../../network/cni.ts";
import { Conntrack, type TrackedFlow } from "../../network/conntrack.ts";
import { describeClaim, PortClaims } from "../../network/port-claims.ts";
import { logger } from "../../platform/log.ts";
import { mustRun, run } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import { type HostPort, hostPortRules, parseHostPort, portsOf } from "./hostport-rules.ts";
import type { PortMapping } from "./invoke.ts";

const conntrack = new Conntrack([], logger("cri-runtime"), "a UDP client of a host port may lose its pod when that is replaced");

function table(clusterId: string, sandboxId: string): string {
  const name = `kubun-hostport-${clusterId}-${sandboxId.slice(0, 12)}`;
  if (!/^[\w.-]+$/.test(name)) throw new Error(`invalid name for an nftables table: ${JSON.stringify(name)}`);
  return name;
}

/**
 * NAT is decided by the first packet of a flow, and each further one renews its conntrack entry.
 * So a UDP client that keeps its socket would stay with the old pod, or with none, for ever.
 */
async function forgetUdpFlows(ports: readonly Pick<PortMapping, "protocol" | "hostPort">[]): Promise<void> {
  const numbers = new Set(ports.filter((p) => p.protocol === "udp").map((p) => p.hostPort));
  if (numbers.size === 0) return;
  const local = new Set(Object.values(networkInterfaces()).flatMap((addresses) => (addresses ?? []).map((a) => a.address)));
  const isStale = (flow: TrackedFlow) =>
    numbers.has(flow.destinationPort) && (local.has(flow.destination) || flow.destination.startsWith("127."));
  for (const family of ["IPv4", "IPv6"] as const) await conntrack.delete(family, (await conntrack.list(family, "udp")).filter(isStale));
}

/** Throws if another cluster on the machine has one of the ports. The kubelet reports that, and tries again. */
function claimHostPorts(clusterId: string, sandboxId: string, ports: readonly HostPort[]): void {
  const claims = new PortClaims(clusterId);
  const wanted = ports.map(({ protocol, hostPort, hostIP }) => ({
    protocol,
    port: hostPort,
    ...(hostIP?.value ? { address: formatAddress(hostIP) } : {}),
  }));
  for (const [claim, cluster] of claims.claim(sandboxId, wanted)) {
    claims.release(sandboxId);
    throw new Error(`host port ${describeClaim(claim)} is in use by ${cluster}`);
  }
}

/**
 * Opens the ports of a pod behind these links of the host, for its first address of each family.
 * @throws Error for an invalid port, or with what nft says.
 */
export async function addHostPorts(
  clusterId: string,
  sandboxId: string,
  podIps: readonly string[],
  links: readonly string[],
  mappings: readonly PortMapping[],
): Promise<void> {
  const ports = mappings.map(parseHostPort);
  const families = Map.groupBy(
    podIps.flatMap((ip) => parseAddress(ip) ?? []),
    ({ family }) => family,
  );
  const pods = Array.from(families.values(), ([first]) => first!).filter((pod) => portsOf(pod, ports).length > 0);
  if (pods.length === 0) return;
  claimHostPorts(clusterId, sandboxId, ports);
  // Packets from loopback addresses may leave only by links where this is set; the table's guard makes it safe.
  for (const link of pods.some(({ family }) => family === "IPv4") ? links : []) {
    const file = `/proc/sys/net/ipv4/conf/${link}/route_localnet`;
    if (existsSync(file)) writeFileSync(file, "1");
  }
  const tables = pods.map((pod) => hostPortRules(table(clusterId, sandboxId), pod, portsOf(pod, ports)));
  await mustRun(["nft", "-f", "-"], { input: tables.join("") });
  await forgetUdpFlows(ports);
}

/**
 * Closes a pod's ports; fine if there are none.
 * @param mappings empty where they are no longer known
 */
export async function removeHostPorts(clusterId: string, sandboxId: string, mappings: readonly PortMapping[] = []): Promise<void> {
  for (const family of ["ip", "ip6"]) await run(["nft", "delete", "table", family, table(clusterId, sandboxId)]);
  new PortClaims(clusterId).release(sandboxId);
  await forgetUdpFlows(mappings);
}

/** Go's plugins read names in any case, and containerd writes them with a capital. */
function mappingOf(given: object): PortMapping {
  const fields = Object.fromEntries(Object.entries(given).map(([name, value]) => [name.toLowerCase(), value]));
  const { hostport = 0, containerport, protocol = "tcp", hostip } = fields;
  return { hostPort: hostport, containerPort: containerport, protocol: `${protocol}`.toLowerCase(), hostIP: hostip };
}

/** Has another runtime open and close host ports: the last of its plugins. */
export const hostPortPlugin: CniPlugin = { type: "kubun-hostport", capabilities: { portMappings: true } };

/** What does it for that plugin. */
export const hostPortProgram =
  (clusterId: string): CniProgram =>
  async ({ command, containerId, config }) => {
    const { portMappings } = (config.runtimeConfig ?? {}) as { portMappings?: object[] | null };
    const ports = (portMappings ?? []).map(mappingOf).filter((port) => port.hostPort > 0);
    if (command === "DEL") await removeHostPorts(clusterId, containerId, ports);
    if (command !== "ADD") return undefined;
    const { ips = [], interfaces = [] } = config.prevResult ?? {};
    const addresses = ips.map((ip) => ip.address.split("/")[0]!);
    const links = interfaces.filter((link) => !link.sandbox).map((link) => link.name);
    await addHostPorts(clusterId, containerId, addresses, links, ports);
    return config.prevResult;
  };

/** Closes every port that pods of a cluster have. */
export async function removeAllHostPorts(clusterId: string): Promise<void> {
  if (which("nft") === undefined) return;
  const { stdout } = await run(["nft", "list", "tables"]);
  for (const [, family, name] of stdout.matchAll(/^table (\S+) (\S+)$/gm)) {
    if (name!.startsWith(`kubun-hostport-${clusterId}-`)) await run(["nft", "delete", "table", family!, name!]);
  }
}
