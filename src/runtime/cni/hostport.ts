// Host ports of pods, in an nftables table per pod, for networks whose plugins
// do not implement port mappings (Debian's portmap plugin needs iptables).

import { existsSync, writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { type Address, formatAddress, parseAddress } from "../../api/rules/ip.ts";
import { baseCommands } from "../../network/commands.ts";
import { Conntrack, type TrackedFlow } from "../../network/conntrack.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import { IpRoute } from "../../network/iproute.ts";
import type { ListedRoute } from "../../network/kernel/routes.ts";
import { describeClaim } from "../../network/model/ports.ts";
import { Nft } from "../../network/nft.ts";
import { findMissingExpressions } from "../../network/nft-expressions.ts";
import { localNetworks } from "../../network/route-sets.ts";
import { nftablesGeneration } from "../../platform/linux/nft-generation.ts";
import { countRules } from "../../platform/linux/nft-rules.ts";
import { ownSysctlRoot } from "../../platform/linux/proc-sys.ts";
import { logger } from "../../platform/log.ts";
import { mustRun, run } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import {
  type HostPort,
  hostPortRules,
  parseHostPort,
  portsOf,
  ruleCounts,
} from "./hostport-rules.ts";
import type { PortMapping } from "./invoke.ts";

const conntrack = new Conntrack(
  [],
  logger("cri-runtime"),
  "a UDP client of a host port may lose its pod when that is replaced",
);

let lacksFib: Promise<boolean> | undefined;

/** Whether the rules have to list the host's addresses. */
function listsAddresses(): Promise<boolean> {
  lacksFib ??= findMissingExpressions(new Nft()).then((missing) => missing.includes("fib"));
  return lacksFib;
}

/** The addresses that this process wrote into each table, by the table's name. */
const listedAddresses = new Map<string, string>();

const addressesOf = (routes: readonly ListedRoute[]): string =>
  [...localNetworks("IPv4", routes), ...localNetworks("IPv6", routes)].join();

function table(clusterId: string, sandboxId: string): string {
  const name = `kubun-hostport-${clusterId}-${sandboxId.slice(0, 12)}`;
  if (!/^[\w.-]+$/.test(name))
    throw new Error(`invalid name for an nftables table: ${JSON.stringify(name)}`);
  return name;
}

/**
 * Deletes stale conntrack entries. NAT is decided by a flow's first packet, and later packets renew
 * its entry, so a UDP client that keeps its socket would otherwise never reach the new pod.
 */
async function clearUdpConntrack(
  ports: readonly Pick<PortMapping, "protocol" | "hostPort">[],
): Promise<void> {
  const numbers = new Set(ports.filter((p) => p.protocol === "udp").map((p) => p.hostPort));
  if (numbers.size === 0) return;
  const local = new Set(
    Object.values(networkInterfaces()).flatMap((addresses) =>
      (addresses ?? []).map((a) => a.address),
    ),
  );
  const isStale = (flow: TrackedFlow) =>
    numbers.has(flow.destinationPort) &&
    (local.has(flow.destination) || flow.destination.startsWith("127."));
  for (const family of ["IPv4", "IPv6"] as const)
    await conntrack.delete(family, (await conntrack.list(family, "udp")).filter(isStale));
}

/**
 * Throws if a component or another cluster has one of the ports. The kubelet reports that, and
 * tries again.
 */
export function claimHostPorts(
  clusterId: string,
  sandboxId: string,
  ports: readonly HostPort[],
): void {
  const claims = new PortClaims(clusterId);
  const requested = ports.map(({ protocol, hostPort, hostIP }) => ({
    protocol,
    port: hostPort,
    ...(hostIP?.value ? { address: formatAddress(hostIP) } : {}),
  }));
  for (const [claim, owner] of claims.claim(sandboxId, requested)) {
    claims.release(sandboxId);
    throw new Error(`host port ${describeClaim(claim)} is in use by ${owner}`);
  }
}

/**
 * Returns the DNAT targets: the pod's first IP in each IP family for which a host port is
 * requested.
 */
export function targetsOf(podIps: readonly string[], ports: readonly HostPort[]): Address[] {
  const families = Map.groupBy(
    podIps.flatMap((ip) => parseAddress(ip) ?? []),
    ({ family }) => family,
  );
  return Array.from(families.values(), ([first]) => first!).filter(
    (pod) => portsOf(pod, ports).length > 0,
  );
}

const nftFamily = ({ family }: Address): "ip" | "ip6" => (family === "IPv4" ? "ip" : "ip6");

/** Whether rules of `addHostPorts` are missing. */
function areHostPortRulesMissing(
  clusterId: string,
  sandboxId: string,
  podIps: readonly string[],
  mappings: readonly PortMapping[],
): boolean {
  const ports = mappings.map(parseHostPort);
  return targetsOf(podIps, ports).some((pod) =>
    Object.entries(ruleCounts(pod, portsOf(pod, ports))).some(
      ([chain, count]) =>
        (countRules(nftFamily(pod), table(clusterId, sandboxId), chain) ?? count) < count,
    ),
  );
}

/**
 * Whether the rules of `addHostPorts` may list other addresses than the host has with these routes.
 */
async function areHostAddressesStale(
  clusterId: string,
  sandboxId: string,
  routes: readonly ListedRoute[],
): Promise<boolean> {
  return (
    (await listsAddresses()) &&
    listedAddresses.get(table(clusterId, sandboxId)) !== addressesOf(routes)
  );
}

/**
 * Opens a pod's host ports, for its first IP of each family. `links` are the pod's host-side
 * interfaces. Idempotent. Throws if a port is invalid or nft fails.
 */
export async function addHostPorts(
  clusterId: string,
  sandboxId: string,
  podIps: readonly string[],
  links: readonly string[],
  mappings: readonly PortMapping[],
): Promise<void> {
  const ports = mappings.map(parseHostPort);
  const pods = targetsOf(podIps, ports);
  if (pods.length === 0) return;
  claimHostPorts(clusterId, sandboxId, ports);
  // route_localnet lets packets from 127.0.0.0/8 reach the pod. The table's guard chain keeps pods
  // from reaching the host's loopback.
  for (const link of pods.some(({ family }) => family === "IPv4") ? links : []) {
    const file = `${ownSysctlRoot()}/net/ipv4/conf/${link}/route_localnet`;
    if (existsSync(file)) writeFileSync(file, "1");
  }
  const name = table(clusterId, sandboxId);
  const routes = (await listsAddresses()) ? await new IpRoute().routes() : undefined;
  const tables = pods.map(
    (pod) =>
      baseCommands({ family: nftFamily(pod), name }, { chains: [] }) +
      hostPortRules(name, pod, portsOf(pod, ports), routes && localNetworks(pod.family, routes)),
  );
  await mustRun(["nft", "-f", "-"], { input: tables.join("") });
  if (routes) listedAddresses.set(name, addressesOf(routes));
  await clearUdpConntrack(ports);
}

/**
 * Closes a pod's host ports, if it has any.
 * @param mappings empty if they are no longer known
 */
export async function removeHostPorts(
  clusterId: string,
  sandboxId: string,
  mappings: readonly PortMapping[] = [],
): Promise<void> {
  // `down` also calls this for a node that ran without nftables.
  for (const family of which("nft") ? ["ip", "ip6"] : [])
    await run(["nft", "delete", "table", family, table(clusterId, sandboxId)]);
  listedAddresses.delete(table(clusterId, sandboxId));
  new PortClaims(clusterId).release(sandboxId);
  await clearUdpConntrack(mappings);
}

/** How a node opens host ports. The functions above describe the methods. */
export interface HostPortDriver {
  add: typeof addHostPorts;
  remove: typeof removeHostPorts;
  areMissing: typeof areHostPortRulesMissing;
  areStale: typeof areHostAddressesStale;
  /** Changes when another program may have removed ports. */
  generation(): number | undefined;
  /** Ends what cannot outlive this process. */
  stop?(): Promise<void>;
}

export const nftablesHostPorts: HostPortDriver = {
  add: addHostPorts,
  remove: removeHostPorts,
  areMissing: areHostPortRulesMissing,
  areStale: areHostAddressesStale,
  generation: nftablesGeneration,
};

/** Deletes the host port tables of all of a cluster's pods. */
export async function removeAllHostPorts(clusterId: string): Promise<void> {
  if (which("nft") === undefined) return;
  const { stdout } = await run(["nft", "list", "tables"]);
  for (const [, family, name] of stdout.matchAll(/^table (\S+) (\S+)$/gm)) {
    if (name!.startsWith(`kubun-hostport-${clusterId}-`))
      await run(["nft", "delete", "table", family!, name!]);
  }
}
