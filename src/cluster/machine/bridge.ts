// The bridge of a machine's pods, which has an address of the node that stays.

import { existsSync, readFileSync } from "node:fs";
import { addressIn, familyOf, parseAddress } from "../../api/rules/ip.ts";
import { bridgeName } from "../../network/bridge.ts";
import { IpRoute } from "../../network/iproute.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { forwarding, forwardingV6, procFile, type Sysctls, setSysctl } from "./sysctls.ts";

/** The routing table of a cluster, out of the range of those that people number. */
const tableOf = (clusterId: string) => String((Number.parseInt(clusterId, 16) | 0x1000_0000) >>> 0);
/** After the main table and the default one, so that every other route wins. */
const LAST = "33000";

/** Commands that delete the cluster's rules, of which earlier starts may have left some. */
async function withoutRules(ip: IpRoute, clusterId: string): Promise<string[]> {
  const table = tableOf(clusterId);
  const [rules] = await ip.list<{ table?: string }>("ip", ["rule show"]);
  return rules!.rows.filter((r) => r.table === table).map(() => `rule del lookup ${table}`);
}

type Cluster = Pick<ClusterFile, "id" | "serviceCidr" | "ipv6" | "network">;

export interface BridgedNode {
  /** The node's own. The first node's is on the bridge, where it stays whatever network the machine is in. */
  address: string;
  /** The bridge has the first address of each. */
  podCidrs: readonly string[];
}

/** Without a prefix where the user's CNI plugin routes the pod CIDR to a link of its own. */
const gatewayOf = (podCidr: string, network: Cluster["network"]): string =>
  network?.name === "none" ? addressIn(podCidr, 1) : `${addressIn(podCidr, 1)}/${podCidr.split("/")[1]}`;

/** Makes the bridge of the machine's pods. Services are reached through it where there is no default route. Idempotent. */
export async function makeBridge(
  { id: clusterId, serviceCidr, ipv6, network }: Cluster,
  { address, podCidrs }: BridgedNode,
): Promise<void> {
  const ip = new IpRoute();
  const bridge = bridgeName(clusterId);
  const table = tableOf(clusterId);
  const isV6 = familyOf(serviceCidr) === "IPv6";
  const servicesV6 = isV6 ? serviceCidr : ipv6?.serviceCidr;
  // With an address of its own a bridge keeps it, whatever links it has.
  const mac = ["02", "ff", ...clusterId.match(/../g)!].join(":");
  await ip.must("ip", [
    ...(existsSync(procFile(`net/ipv4/conf/${bridge}`)) ? [] : [`link add ${bridge} address ${mac} type bridge`]),
    ...podCidrs.map((cidr) => `addr replace ${gatewayOf(cidr, network)} dev ${bridge}${cidr.includes(":") ? " nodad" : ""}`),
    `link set ${bridge} up`,
    ...(isV6
      ? []
      : [
          `route replace ${serviceCidr} dev ${bridge} src ${address} table ${table}`,
          ...(await withoutRules(ip, clusterId)),
          `rule add priority ${LAST} to ${serviceCidr} lookup ${table}`,
        ]),
    // It goes with the bridge, and every other route to a part of it wins.
    ...(servicesV6 ? [`route replace ${servicesV6} dev ${bridge}`] : []),
  ]);
}

/** Whether the machine takes in packets for this address: not where its link is down. */
const isLocal = (address: string): boolean =>
  familyOf(address) === "IPv4"
    ? readFileSync("/proc/net/fib_trie", "latin1").includes(`|-- ${address}\n`)
    : readFileSync("/proc/net/if_inet6", "latin1").includes(parseAddress(address)!.value.toString(16).padStart(32, "0"));

/**
 * Does again what scripts of VPNs and managers of networks undo: kernel settings,
 * and the bridge's address, if the machine has a node. Returns what was undone.
 */
export async function mendNetwork(cluster: Cluster, node: (BridgedNode & { sysctls: Sysctls }) | undefined): Promise<string[]> {
  const v6 = node && familyOf(cluster.serviceCidr) === "IPv6" ? forwardingV6() : {};
  const undone = Object.entries({ ...forwarding, ...v6, ...node?.sysctls }).flatMap(([key, value]) => (setSysctl(key, value) ? [key] : []));
  const gateway = node?.podCidrs[0] && addressIn(node.podCidrs[0], 1);
  if (!node || !gateway || isLocal(gateway)) return undone;
  await makeBridge(cluster, node);
  return [...undone, `the address ${gateway}`];
}

export async function removeBridge(clusterId: string): Promise<void> {
  const ip = new IpRoute();
  await ip.apply("ip", [...(await withoutRules(ip, clusterId)), `link del ${bridgeName(clusterId)}`]);
}
