// The ports of a cluster's components that follow from its settings. A component that chooses its
// port claims it itself.
import { join } from "node:path";
import { metricsPorts, PROXY_HEALTH_PORT } from "../../api/rules/metrics-ports.ts";
import { METRICS_PORT } from "../../gateway/settings.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import { type Listener, onAddress } from "../../network/model/ports.ts";
import { type PodNetwork, wireGuardRequirements } from "../../network/pod-network.ts";
import { readText } from "../../platform/files.ts";
import { hostOf, urlPort } from "../../platform/url-port.ts";
import { boundAddress, isWildcard } from "../model/bind-address.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import { firstNodeIp } from "../model/node-layout.ts";
import { isAddonEnabled } from "../model/spec.ts";

export const KUBELET_PORT = 10250;

const tcp = (owner: string, ...ports: number[]): Listener[] =>
  ports.map((port) => ({ owner, protocol: "tcp", port }));

const unauthenticated = (listener: Listener): Listener => ({ ...listener, others: "nobody" });

export const kubeletListener = (port: number): Listener => tcp("the kubelet", port)[0]!;

export const registryListener = (port: number): Listener => tcp("the registry", port)[0]!;

/** The registry starts after the pods, and keeps the port of its first start. */
function savedRegistryPorts({ registry, registryPort, path = "" }: ClusterFile): number[] {
  const port = registry && (registryPort || Number(readText(join(path, "registry/port"))));
  return port ? [port] : [];
}

export const proxyListeners: readonly Listener[] = tcp(
  "kube-proxy",
  metricsPorts["kube-proxy"],
  PROXY_HEALTH_PORT,
).map(unauthenticated);

function controlPlaneListeners(cluster: ClusterFile, hasNode: boolean): Listener[] {
  const { port, bindAddress = "", controlPlanes = 1 } = cluster;
  const api = port ? tcp("the API server", port) : [];
  const isPublished = isWildcard(bindAddress) || boundAddress(cluster) !== undefined;
  const monitoring = [
    ...tcp("kube-controller-manager", metricsPorts["kube-controller-manager"]),
    ...tcp("kube-scheduler", metricsPorts["kube-scheduler"]),
    ...(isAddonEnabled(cluster, "dns") ? tcp("cluster DNS", metricsPorts["kube-dns"]) : []),
    ...(isAddonEnabled(cluster, "gateway") ? tcp("the Ingress controller", METRICS_PORT) : []),
  ];
  const hasPeers = controlPlanes > 1 || roleOf(cluster) === "control-plane";
  return [
    ...api,
    ...savedRegistryPorts(cluster).map(registryListener),
    ...(isPublished ? api : []).map(
      (listener): Listener => ({ ...listener, ...onAddress(bindAddress), others: "anyone" }),
    ),
    // Any control plane may get peers, but until then a pod may use etcd's ports.
    ...tcp("etcd", 2379, 2380).map((l): Listener => (hasPeers ? l : { ...l, yields: true })),
    ...(hasNode && !cluster.hasLoopbackMetrics ? monitoring.map(unauthenticated) : []),
  ];
}

/** @param networks the pod networks that may run; none on a machine without a node */
export function listenersOf(cluster: ClusterFile, networks: readonly PodNetwork[]): Listener[] {
  const spec = cluster.worker?.settings ?? cluster;
  const hasNode = networks.length > 0;
  const isUnused = (port: number): boolean =>
    !spec.wireguard &&
    spec.network?.name === "calico" &&
    wireGuardRequirements.ports.some((each) => each.port === port);
  return [
    ...(roleOf(cluster) === "worker" ? [] : controlPlaneListeners(cluster, hasNode)),
    ...(hasNode ? [kubeletListener(KUBELET_PORT)] : []),
    ...(hasNode && isAddonEnabled(spec, "kube-proxy") ? proxyListeners : []),
    ...networks
      .flatMap(({ underlayRequirements }) => underlayRequirements?.ports ?? [])
      .map(
        (port): Listener => ({
          ...port,
          owner: "the pod network",
          ...(isUnused(port.port) && { yields: true }),
        }),
      ),
  ];
}

/**
 * What another node needs of the first machine.
 * @param apiServer the HOST:PORT at which that node reaches it
 */
export function remoteListeners(podCidr: string, apiServer: string): Listener[] {
  const url = new URL(`https://${apiServer}`);
  const api = tcp("the API server", urlPort(url));
  const others = [
    kubeletListener(KUBELET_PORT),
    ...Object.entries(metricsPorts).flatMap(([name, port]) => tcp(name, port)),
  ];
  const on = (address: string, listeners: readonly Listener[]): Listener[] =>
    listeners.map((listener) => ({ ...listener, address, isRemote: true }));
  return [...on(hostOf(url), api), ...on(firstNodeIp(podCidr), [...api, ...others])];
}

/** Claims the ports for a start, and releases those of parts that it may not have. */
export function claimListeners(cluster: ClusterFile, listeners: readonly Listener[]): void {
  const claims = new PortClaims(cluster.id);
  claims.listen("cluster", listeners);
  claims.listen("registry", []);
  if (cluster.proxyMode !== "userspace") claims.listen("services", []);
  if (!isAddonEnabled(cluster, "gateway") || !cluster.ingressAddress) claims.listen("gateway", []);
}
