// Feeds the model of the machine's network with a cluster's settings, before anything of the cluster
// listens or forwards.
import { UsageError } from "../../api/options/usage-error.ts";
import { type Family, nthAddressInCidr } from "../../api/rules/ip.ts";
import { ALLOW_UNENFORCED_POLICIES } from "../../api/rules/proxy-mode.ts";
import { hasOldNeighbor, removeOldGuardChain } from "../../migrations/cluster/old-guard.ts";
import { bridgeName } from "../../network/bridge.ts";
import { findBackend, Guard, type GuardBackend } from "../../network/guard/guard.ts";
import type { GuardSettings } from "../../network/model/model.ts";
import { API_SERVER } from "../../network/model/ports.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import { logger } from "../../platform/log.ts";
import { serviceLink } from "../../proxy/userspace-names.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { cidrsOf, hasIPv6 } from "../model/dual-stack.ts";
import { firstNodeAddress, guardTable, proxyTable } from "../model/node-layout.ts";
import { isScratchCluster } from "../model/scratch-cluster.ts";
import { isInClusterNamespaces, isRootless } from "../model/user.ts";
import { claimListeners, listenersOf, listenersOn, nodeListeners } from "./cluster-listeners.ts";
import { machineSockets } from "./machine-sockets.ts";
import { originalSettings } from "./sysctls.ts";

const NO_FIREWALL =
  "neither nftables nor legacy iptables works here, so other machines can reach the cluster's pods, Services and metrics, and this machine's other networks";

export interface GuardedMachine {
  /** The interfaces of pods, tunnels and simulated hosts. */
  links: readonly string[];
  /** The pod networks that may run. None on a machine without a node. */
  networks: readonly PodNetwork[];
  /** This node's pod CIDRs. */
  podCidrs: readonly string[];
  /** The network of the simulated hosts. */
  hostCidr: string | undefined;
}

function guardSettings(cluster: ClusterFile, machine: GuardedMachine): GuardSettings {
  const spec = cluster.worker?.settings ?? cluster;
  const underlays = machine.networks.flatMap(({ underlayRequirements: u }) => u ?? []);
  const hasNode = machine.networks.length > 0;
  const podCidrs = hasNode ? cidrsOf(spec, "podCidr") : [];
  // Every node turns on the forwarding of IPv4.
  const families: Family[] = hasIPv6(spec) ? ["IPv4", "IPv6"] : ["IPv4"];
  const listeners = listenersOf(cluster, machine.networks);
  // Nodes and replicas need it at once, and would otherwise wait for the guard to find the socket.
  const onHostBridge = listeners.flatMap((listener) =>
    listener.owner === API_SERVER && machine.hostCidr
      ? { ...listener, address: nthAddressInCidr(machine.hostCidr, 1) }
      : [],
  );
  return {
    families,
    dataDir: cluster.path ?? "",
    links: [
      ...machine.links,
      ...underlays.flatMap((underlay) => underlay.links?.(cluster.id) ?? []),
      ...(cluster.proxyMode === "userspace" ? [serviceLink(proxyTable(cluster.id))] : []),
    ],
    hasUnknownLinks: spec.network?.name === "none" || cluster.runtime === "external",
    isPrivate: cluster.hasSeparateComponents === true || isScratchCluster(cluster.path ?? ""),
    podCidrs,
    inside: [
      ...podCidrs,
      ...(hasNode ? cidrsOf(spec, "serviceCidr") : []),
      ...[machine.hostCidr, cluster.worker?.settings.hostCidr].filter((cidr) => cidr !== undefined),
    ],
    allowedSources: spec.allowFrom ?? [],
    nodeIp: cluster.worker?.address ?? firstNodeAddress(cluster),
    nodeAddresses: machine.podCidrs.map((cidr) => nthAddressInCidr(cidr, 1)),
    listeners: [...listeners, ...onHostBridge],
  };
}

type GuardedHost = Pick<ClusterFile, "id" | "runDir" | "hasSeparateComponents">;

export const newGuard = (host: GuardedHost): Guard =>
  new Guard({
    clusterId: host.id,
    name: guardTable(host),
    runDir: host.runDir,
    originalSettings: (families) => ({
      ...originalSettings(families),
      ...(hasOldNeighbor(host.runDir) && { unforwarded: [] }),
    }),
    sockets: machineSockets,
    onRemoved: removeOldGuardChain,
  });

/** Throws a UsageError if the kernel has no firewall, unless the user has chosen to do without. */
export async function chooseBackend(
  cluster: Pick<ClusterFile, "proxyMode" | "allowUnenforcedPolicies">,
  families: readonly Family[],
  hasNode: boolean,
): Promise<GuardBackend | undefined> {
  // The choice of kube-proxy's mode has tested nftables.
  if (hasNode && cluster.proxyMode !== "userspace") return "nftables";
  const backend = await findBackend(families);
  // Control planes alone serve nothing without a credential.
  if (!backend && hasNode && !cluster.allowUnenforcedPolicies)
    throw new UsageError(
      `${NO_FIREWALL}: install iptables, or accept that with ${ALLOW_UNENFORCED_POLICIES}`,
    );
  return backend;
}

/** Installs the guard, and returns it. A cluster in namespaces of its own needs none. */
export async function installGuard(
  cluster: ClusterFile,
  machine: GuardedMachine,
): Promise<Guard | undefined> {
  if (isRootless() && cluster.allowFrom?.length)
    throw new UsageError("--allow-from needs root: no route leads into a rootless cluster");
  const settings = guardSettings(cluster, machine);
  const hostCidr = machine.hostCidr ?? cluster.worker?.settings.hostCidr;
  const others = hostCidr ? nodeListeners(hostCidr, settings.listeners) : [];
  const ofNode = settings.nodeAddresses.flatMap((ip) => listenersOn(ip, settings.listeners));
  claimListeners(cluster, [...settings.listeners, ...ofNode, ...others]);
  if (isInClusterNamespaces()) return undefined;
  const hasNode = machine.networks.length > 0;
  const backend = await chooseBackend(cluster, settings.families, hasNode);
  if (!backend) {
    logger("firewall").warn(`Running without a guard: ${NO_FIREWALL}`);
    return undefined;
  }
  const guard = newGuard(cluster);
  await guard.install(settings, backend);
  if (backend === "nftables" && !guard.settings!.hasFuse)
    logger("firewall").warn(
      "The kernel lacks CONFIG_XFRM_USER, so a flush of nftables opens the cluster until kubun restores its rules",
    );
  return guard;
}

/** @param podCidrs the node's; empty until the cluster has assigned them */
export const guardJoinedMachine = (
  cluster: ClusterFile,
  network: PodNetwork,
  podCidrs: readonly string[],
): Promise<Guard | undefined> =>
  installGuard(cluster, {
    links: [bridgeName(cluster.id), ...network.links(cluster.id)],
    networks: [network],
    podCidrs,
    hostCidr: undefined,
  });

/** The guard that the start has installed. Only the machine's own node has its run directory. */
export function guardOf(host: GuardedHost): Guard | undefined {
  const guard = newGuard(host);
  return guard.settings && guard;
}
