// The options of the kubelet and kube-proxy that a node decides, before the user's configuration.

import { dirname, join } from "node:path";
import { nthAddressInCidr, overlaps, parseNetwork } from "../../api/rules/ip.ts";
import { metricsPorts, PROXY_HEALTH_PORT } from "../../api/rules/metrics-ports.ts";
import { SIMULATED_POD_CIDR } from "../../api/rules/simulated.ts";
import { clusterFeatures } from "../../components/model/features.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import type { Http2Listener } from "../../rpc/transport/server.ts";
import { usedCidrsWithin } from "../machine/claims.ts";
import { KUBELET_PORT, kubeletListener, proxyListeners } from "../machine/cluster-listeners.ts";
import { guardOf } from "../machine/guard.ts";
import { hostNetworkOf } from "../machine/hosts/addresses.ts";
import { hasUnfinishedChange } from "../model/change.ts";
import { DataDir } from "../model/data-dir.ts";
import { cidrsOf, hostCidrV6, nodeSubnetV6 } from "../model/dual-stack.ts";
import { addonPodsDir, firstNodeAddress, firstNodeIp, proxyTable } from "../model/node-layout.ts";
import { isScratchCluster } from "../model/scratch-cluster.ts";
import { isAddonEnabled } from "../model/spec.ts";
import type { NodeDescription } from "./context.ts";
import { whyHeldBack } from "./hold-back.ts";
import { hostDnsAddress } from "./host-dns-relay.ts";
import { imageHooks } from "./image-hooks.ts";
import type { Networking } from "./networking.ts";
import { kubeletPaths } from "./paths.ts";
import { canChangePodCidr, isPodCidrFree } from "./registration.ts";
import type { NodeRuntime } from "./runtime.ts";
import { sharedHostWarnings } from "./shared-host-warnings.ts";

/** @param isRunning whether a kubelet listens at the moment */
export function kubeletOptionsOf(
  { credentials, host, settings }: NodeDescription,
  { podCidrs, addressV6, isBuiltIn, flows }: Networking,
  runtime: NodeRuntime,
  isRunning: () => boolean,
): KubeletOptions {
  const { nodeName, ca, agent, serving } = credentials;
  const { cluster } = settings;
  const directories = kubeletPaths(host, runtime.netnsDir);
  // Nodes with an external runtime cannot be isolated.
  const couldBeIsolated = host.sharingNodes > 0 && runtime.kind !== "external";
  const sharedHost = { paths: directories.paths, hasOtherNodes: host.sharingNodes > 1 };
  let listener: Pick<Http2Listener, "useCertificate"> | undefined;
  serving.onRenewed((pair) => (isRunning() ? listener?.useCertificate(pair) : undefined));
  return {
    transport: credentials.kubelet,
    nodeName,
    nodeIP: addressV6 ? `${host.address},${addressV6}` : host.address,
    podCIDR: podCidrs.join(),
    isPodCidrFree: canChangePodCidr(host, settings)
      ? () => isPodCidrFree(agent, podCidrs)
      : undefined,
    registerWithTaints: [...(settings.taints ?? [])],
    containerRuntimeEndpoint: runtime.endpoint,
    ...directories,
    addonPodPath: host.index === 0 ? addonPodsDir(host.runDir) : undefined,
    podWarnings: couldBeIsolated ? (pod) => sharedHostWarnings(pod, sharedHost) : undefined,
    holdBack: (pod) =>
      whyHeldBack(pod, {
        home: host,
        paths: directories.paths,
        transport: credentials.kubelet,
        hasMachineFiles: !host.hasOwnRoot,
      }),
    ...imageHooks(credentials, host, cluster.firstNode, runtime),
    async *handleVolumeRequest(method, args, signal) {
      yield* (await import("./volume-endpoint.ts")).handleVolumeCall(
        host.dir,
        method,
        args,
        signal,
      );
    },
    serving: {
      host: host.address,
      port: KUBELET_PORT,
      tls: { ...serving.current, clientCa: ca },
      fallbackToFreePort: true,
      onListening: (_, opened) => {
        listener = opened;
        const { port } = opened.address as { port: number };
        // Only the machine's first node has had its ports claimed by the start.
        const proxy = host.index > 0 ? proxyListeners : [];
        new PortClaims(host.id).listen("node", [kubeletListener(port), ...proxy]);
      },
    },
    clusterDNS: [nthAddressInCidr(cluster.serviceCidr, 10)],
    hostDnsRelay: {
      address: hostDnsAddress(host),
      hasOwnLoopback: host.machineNetns !== undefined,
    },
    clusterDomain: cluster.clusterDomain,
    ...clusterFeatures(cluster),
    cgroupRoot: host.cgroupRoot,
    // The user may keep the disk as full as they like, so only a pod that fills it is evicted.
    evictionHard: { "memory.available": "100Mi" },
    evictsDiskHogs: true,
    // Only the embedded runtime says which images cannot be pulled again.
    ...(runtime.kind === "embedded" ? {} : { imageGCHighThresholdPercent: 100 }),
    isOnTrial: () => hasUnfinishedChange(new DataDir(dirname(host.dir))),
    listFlows: isBuiltIn ? (request) => flows.list(request) : undefined,
  };
}

/** Unless it is isolated, the first node reaches its machine's workers from other IPs than its own. */
function firstNodeAsNeighbors({ host, settings }: NodeDescription): ProxyOptions["neighbors"] {
  // The cluster's file has the hosts' CIDR only when the first start has ended.
  const { hostCidr } = settings.cluster;
  const cluster = host.index > 0 ? new DataDir(dirname(host.dir)).read() : undefined;
  if (!hostCidr || !cluster || cluster.firstNodeIp) return [];
  const { gateway, v6 } = hostNetworkOf(cluster, hostCidr);
  const nodeIP = firstNodeAddress(cluster);
  const isOnPodBridge = nodeIP === firstNodeIp(cluster.podCidr);
  return [
    { source: gateway, nodeIP },
    ...(v6 && isOnPodBridge
      ? [{ source: v6.gateway, nodeIP: nodeSubnetV6(cluster.ipv6!.podCidr!, 0).address }]
      : []),
  ];
}

export function proxyOptionsOf(
  node: NodeDescription,
  { datapath, network, kernel }: Networking,
): ProxyOptions {
  const { credentials, host, settings } = node;
  const { nodeName, agent } = credentials;
  const { cluster } = settings;
  const rejectsSimulatedPods =
    cluster.hasSimulatedNodes &&
    !overlaps(parseNetwork(cluster.podCidr), parseNetwork(SIMULATED_POD_CIDR));
  // The hosts' IPv6 network is a part of the pod CIDR.
  const hostsV6 = cluster.hostCidr && hostCidrV6(cluster.ipv6);
  const hostCidrs = [...host.hostNetworks, ...(hostsV6 ? [hostsV6] : [])];
  const routesForHosts = host.hostNetworks.length > 0;
  const metricsHosts = [
    "127.0.0.1",
    ...(isAddonEnabled(cluster, "metrics-endpoints") && !cluster.hasLoopbackMetrics
      ? [host.address]
      : []),
  ];
  return {
    transport: agent,
    nodeName,
    mode: datapath.proxyMode,
    tableName: proxyTable(host.id),
    ...clusterFeatures(cluster),
    podCidrs: [...cidrsOf(cluster, "podCidr"), ...host.hostNetworks],
    pools: network.pools,
    podLinks: network.podLinks,
    hostCidrs,
    neighbors: firstNodeAsNeighbors(node),
    nodeCidrs: cluster.hostCidr ? [cluster.hostCidr] : [],
    ...(network.masquerades ? { masqueradeCidrs: routesForHosts ? hostCidrs : [] } : {}),
    // Like an unallocated cluster IP, a simulated pod is rejected on the node.
    serviceCidrs: [
      ...cidrsOf(cluster, "serviceCidr"),
      ...(rejectsSimulatedPods ? [SIMULATED_POD_CIDR] : []),
    ],
    serviceLoadBalancing: cluster.serviceLoadBalancing,
    // A test's Services are for the test, and not for the machine's neighbors.
    ...(isScratchCluster(dirname(host.dir)) && { nodeportAddresses: ["localhost", "primary"] }),
    portClaims: new PortClaims(host.id),
    clientRecordDir: host.clientRecordDir,
    sessionFile: join(host.runDir, "proxy-sessions.json"),
    hostRoutedCidrs: usedCidrsWithin(cluster.serviceCidr),
    setSysctl: kernel.setSysctl,
    avoidsRouteLocalnet: guardOf(host)?.settings?.hasFuse === false,
    // The health and metrics endpoints use upstream's ports.
    status: {
      health: [host.address, "127.0.0.1"].map((host) => ({ host, port: PROXY_HEALTH_PORT })),
      status: metricsHosts.map((host) => ({ host, port: metricsPorts["kube-proxy"] })),
    },
  };
}
