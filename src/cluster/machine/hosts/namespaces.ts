// Runs additional nodes and control plane replicas on simulated hosts: a network namespace each,
// connected to the machine by a bridge. Every host has routes to the others' pods.
//
// With isolated nodes, the first node is such a host too. The bridge is then in a router's
// namespace, which also has the uplink.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { familyOf } from "../../../api/rules/ip.ts";
import { IpRoute } from "../../../network/iproute.ts";
import { type LinkConfig, routeCommand } from "../../../network/kernel/links.ts";
import type { PodNetwork } from "../../../network/pod-network.ts";
import { enforceLinkConfig, watchNetwork } from "../../../network/watcher.ts";
import { inNamespace } from "../../../platform/linux/netns.ts";
import { logger } from "../../../platform/log.ts";
import { mustRun } from "../../../platform/process.ts";
import { which } from "../../../platform/runtime/which.ts";
import { type ClusterFile, DEFAULT_MTU } from "../../model/cluster-file.ts";
import { proxyTable } from "../../model/node-layout.ts";
import { setSysctl } from "../sysctls.ts";
import { type HostNetwork, hostNetwork } from "./addresses.ts";

type Cluster = Pick<ClusterFile, "id" | "isolateNodes">;

export const hostBridge = (clusterId: string) => `kn-${clusterId}`;
/** Hosts from this index on run control planes. */
export const FIRST_CONTROL_PLANE_INDEX = 200;
/** The router has the last address of the hosts' network. */
export const ROUTER_INDEX = 253;
/**
 * The uplink has only IPv4, so the isolated nodes of an IPv6-only cluster also get addresses of
 * this network, as in kind.
 */
const UPLINK_NETWORK = hostNetwork("198.19.253.0/24");

/** The host whose network namespace has the bridge. */
export const bridgeHostOf = (cluster: Cluster): number => (cluster.isolateNodes ? ROUTER_INDEX : 0);

function hostName(index: number): string {
  if (index === ROUTER_INDEX) return "router";
  return index < FIRST_CONTROL_PLANE_INDEX
    ? `node${index + 1}`
    : `control-plane${index - FIRST_CONTROL_PLANE_INDEX + 1}`;
}

export const hostNamespace = (clusterId: string, index: number) =>
  `kubun-${clusterId}-${hostName(index)}`;
export const hostNamespaceFile = (clusterId: string, index: number): string =>
  `/run/netns/${hostNamespace(clusterId, index)}`;
/** The bridge's end of a host's link. */
export const bridgePortName = (clusterId: string, index: number) => `kn${index}-${clusterId}`;

/**
 * The locally administered MAC address of host `index`. It is fixed, so that it survives a
 * node's recreation and changes of the bridge's ports.
 */
const macAddress = (clusterId: string, index: number) =>
  ["02", index.toString(16).padStart(2, "0"), ...clusterId.match(/../g)!].join(":");

/**
 * Lists the links of the current network namespace. /sys would show those of the namespace that
 * mounted it.
 */
export const links = (): string[] =>
  [...readFileSync("/proc/thread-self/net/dev", "utf8").matchAll(/^ *([^\s:]+):/gm)].map(
    ([, name]) => name!,
  );

/** The interface of host `index` that connects it to the other hosts. */
export const uplinkOf = (cluster: Cluster, index: number): string =>
  index === bridgeHostOf(cluster) ? hostBridge(cluster.id) : "eth0";

const withPrefix = (address: string): string =>
  `${address}/${familyOf(address) === "IPv4" ? 24 : 64}`;

const addressCommand = (address: string, link: string): string =>
  `addr replace ${withPrefix(address)} dev ${link}${familyOf(address) === "IPv4" ? "" : " nodad"}`;

export interface NamespaceHost {
  index: number;
  /** The pod CIDR of the host's node. Undefined if the host runs no node. */
  podCidr?: string | undefined;
  podCidrV6?: string | undefined;
}

/**
 * Creates the bridge, the hosts and the pod routes that are missing, without disturbing existing
 * ones.
 * @returns the machine's side of the network
 */
export async function ensureHostNamespaces(
  cluster: Cluster & Pick<ClusterFile, "linkMtu">,
  net: HostNetwork,
  hosts: readonly NamespaceHost[],
  network?: Pick<PodNetwork, "routes">,
): Promise<LinkConfig> {
  if (hosts.length > 0 && which("nsenter") === undefined)
    throw new Error(
      "nsenter not found, which --nodes and --control-planes need: install the package util-linux",
    );
  const { id: clusterId, linkMtu = DEFAULT_MTU } = cluster;
  const [bridge, bridgeHost] = [hostBridge(clusterId), bridgeHostOf(cluster)];
  const hasRouter = bridgeHost === ROUTER_INDEX;
  const nets = [
    net,
    ...(net.v6 ? [net.v6] : []),
    ...(hasRouter && familyOf(net.gateway) === "IPv6" ? [UPLINK_NETWORK] : []),
  ];
  const existingLinks = new Set(
    hasRouter ? inNamespace("net", hostNamespaceFile(clusterId, bridgeHost), links) : links(),
  );
  const routesTo = (others: readonly NamespaceHost[]) => {
    const withPods = others.flatMap(({ index, podCidr, podCidrV6 }) => [
      ...(podCidr ? [{ podCidr, address: net.address(index) }] : []),
      ...(podCidrV6 && net.v6 ? [{ podCidr: podCidrV6, address: net.v6.address(index) }] : []),
    ]);
    return network?.routes(withPods).map(({ to, via }) => ({ dst: to, via })) ?? [];
  };
  const attached = hosts.filter(({ index }) => index !== bridgeHost);
  const routes = routesTo(attached).map((route) => ({ ...route, dev: bridge }));
  const newHosts = attached.filter(
    ({ index }) => !existingLinks.has(bridgePortName(clusterId, index)),
  );
  for (const { index } of attached)
    if (!existsSync(hostNamespaceFile(clusterId, index)))
      await mustRun(["ip", "netns", "add", hostNamespace(clusterId, index)]);
  setSysctl("net/ipv4/ip_forward", "1");
  await new IpRoute(enterBridgeHostCommand(cluster)).applyOrThrow("ip", [
    ...(existingLinks.has(bridge)
      ? []
      : [`link add ${bridge} address ${macAddress(clusterId, bridgeHost)} type bridge`]),
    `link set ${bridge} mtu ${linkMtu}`,
    ...nets.map(({ address }) => addressCommand(address(bridgeHost), bridge)),
    `link set ${bridge} up`,
    ...newHosts.flatMap(({ index }) => {
      const link = bridgePortName(clusterId, index);
      return [
        `link add ${link} type veth peer name eth0 address ${macAddress(clusterId, index)} netns ${hostNamespace(clusterId, index)}`,
        `link set ${link} master ${bridge} up`,
        // Hairpin mode: a Service may send a node's packet back to the same node, through the port
        // at which it arrived.
        `link set ${link} type bridge_slave hairpin on`,
      ];
    }),
    ...attached.map(({ index }) => `link set ${bridgePortName(clusterId, index)} mtu ${linkMtu}`),
    ...routes.map((route) => routeCommand("replace", route)),
  ]);
  const configure = ({ index }: NamespaceHost): Promise<void> => {
    // A control plane replica has no kube-proxy, so it reaches Services and pods through the first
    // node.
    const gateways = nets.map(({ address }) =>
      address(index < FIRST_CONTROL_PLANE_INDEX ? bridgeHost : 0),
    );
    return new IpRoute(enterHostCommand(clusterId, index)).applyOrThrow("ip", [
      "link set lo up",
      `link set eth0 mtu ${linkMtu}`,
      ...nets.map(({ address }) => addressCommand(address(index), "eth0")),
      "link set eth0 up",
      ...gateways.map(
        (gateway) =>
          `route replace ${familyOf(gateway) === "IPv4" ? "default" : "::/0"} via ${gateway}`,
      ),
      ...routesTo(attached.filter((h) => h.index !== index)).map((route) =>
        routeCommand("replace", route),
      ),
    ]);
  };
  await Promise.all(attached.map(configure));
  // No other program changes the router's links.
  if (hasRouter) return {};
  return {
    bridges: [
      {
        name: bridge,
        mac: macAddress(clusterId, 0),
        addresses: nets.map(({ gateway }) => withPrefix(gateway)),
      },
    ],
    ports: attached.map(({ index }) => ({ name: bridgePortName(clusterId, index), bridge })),
    routes,
  };
}

/**
 * Like `ensureHostNamespaces`, and then restores what other programs remove, until the returned
 * function is called.
 */
export async function keepHostNamespaces(
  ...args: Parameters<typeof ensureHostNamespaces>
): Promise<() => Promise<void>> {
  const wiring = await ensureHostNamespaces(...args);
  let isIncomplete = false;
  const unwatch = [
    enforceLinkConfig(() => wiring),
    watchNetwork(async (state) => {
      const lost = wiring.ports?.filter(({ name }) => !state.links.has(name)) ?? [];
      // After a failure, the link may exist without its addresses.
      isIncomplete ||= lost.length > 0;
      if (!isIncomplete) return;
      await ensureHostNamespaces(...args);
      isIncomplete = false;
      logger("network-watcher").info("Restored the links of hosts that another program deleted");
    }),
  ];
  return async () => void (await Promise.all(unwatch.map((stop) => stop())));
}

/** Plugs a host into the bridge, or unplugs it. The host keeps its addresses and routes. */
export const setHostLink = (cluster: Cluster, index: number, state: "up" | "down"): Promise<void> =>
  new IpRoute(enterBridgeHostCommand(cluster)).applyOrThrow("ip", [
    `link set ${bridgePortName(cluster.id, index)} ${state}`,
  ]);

const namespaces = (clusterId: string) => {
  const prefix = `kubun-${clusterId}-`;
  return existsSync("/run/netns")
    ? readdirSync("/run/netns").filter((n) => n.startsWith(prefix))
    : [];
};

/** Removes one host, and the other hosts' routes through it. */
export async function removeHost(
  cluster: Cluster,
  index: number,
  net: HostNetwork | undefined,
): Promise<void> {
  const clusterId = cluster.id;
  const own = hostNamespace(clusterId, index);
  const gateways = [net?.address(index), net?.v6?.address(index)].filter(
    (address) => address !== undefined,
  );
  const others = namespaces(clusterId).filter((ns) => ns !== own);
  for (const ip of [new IpRoute(), ...others.map((ns) => new IpRoute(enterNamespaceCommand(ns)))]) {
    // Routes are deleted one by one, because `route flush` in `ip -batch` handles only IPv4.
    const [routes] = await ip.list<{ dst: string; gateway?: string }>("ip", [
      "route show table all",
    ]);
    const routesViaHost = routes!.rows.filter(({ gateway = "" }) => gateways.includes(gateway));
    await ip.apply(
      "ip",
      routesViaHost.map(({ dst, gateway }) => `route del ${dst} via ${gateway}`),
    );
  }
  await new IpRoute(enterBridgeHostCommand(cluster)).apply("ip", [
    `link del ${bridgePortName(clusterId, index)}`,
    `netns del ${own}`,
  ]);
}

/** Removes the hosts, the bridge, their routes and their firewall rules, as far as they exist. */
export async function removeHosts(clusterId: string): Promise<void> {
  await (await import("../../../proxy/mod.ts")).cleanup(proxyTable(clusterId));
  // The kernel removes a deleted namespace's links asynchronously, so they are deleted explicitly
  // first.
  const own = links().filter((l) => /^kn\d*-/.test(l) && l.endsWith(`-${clusterId}`));
  await new IpRoute().apply("ip", [
    ...own.map((link) => `link del ${link}`),
    ...namespaces(clusterId).map((ns) => `netns del ${ns}`),
  ]);
}

const enterNamespaceCommand = (namespace: string) => [
  "nsenter",
  `--net=/run/netns/${namespace}`,
  "--",
];
/** The indexes of the hosts other than the first node. */
export const namespaceHostIndexes = (clusterId: string): number[] =>
  namespaces(clusterId)
    .flatMap((name) => {
      const [, kind, number] = /-(node|control-plane)(\d+)$/.exec(name) ?? [];
      return kind ? [Number(number) - 1 + (kind === "node" ? 0 : FIRST_CONTROL_PLANE_INDEX)] : [];
    })
    .filter((index) => index > 0)
    .sort((a, b) => a - b);

/**
 * Wraps a command so that it runs in a host's network namespace. It shares all other namespaces
 * with the machine.
 */
export const enterHostCommand = (clusterId: string, index: number): string[] =>
  enterNamespaceCommand(hostNamespace(clusterId, index));

export const enterBridgeHostCommand = (cluster: Cluster): string[] =>
  bridgeHostOf(cluster) === 0 ? [] : enterHostCommand(cluster.id, ROUTER_INDEX);
