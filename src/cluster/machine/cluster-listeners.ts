// The ports of a cluster's components that follow from its settings. A component that chooses its
// port claims it itself.
import { join } from "node:path";
import { metricsPorts, PROXY_HEALTH_PORT } from "../../api/rules/metrics-ports.ts";
import { METRICS_PORT } from "../../gateway/settings.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import {
  API_SERVER,
  INGRESS_CONTROLLER,
  isLoopback,
  type Listener,
  onAddress,
} from "../../network/model/ports.ts";
import { type PodNetwork, wireGuardRequirements } from "../../network/pod-network.ts";
import { readText } from "../../platform/files.ts";
import { hostOf, urlPort } from "../../platform/url-port.ts";
import { type ClusterFile, roleOf } from "../model/cluster-file.ts";
import { heldIngressPorts } from "../model/ingress-ports.ts";
import { firstNodeIp } from "../model/node-layout.ts";
import { isAddonEnabled } from "../model/spec.ts";

export const KUBELET_PORT = 10250;

const tcp = (owner: string, ...ports: number[]): Listener[] =>
  ports.map((port) => ({ owner, protocol: "tcp", port }));

const unauthenticated = (listener: Listener): Listener => ({ ...listener, access: "closed" });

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
  const { port, controlPlanes = 1 } = cluster;
  const api = port ? tcp(API_SERVER, port) : [];
  const monitoring = [
    ...tcp("kube-controller-manager", metricsPorts["kube-controller-manager"]),
    ...tcp("kube-scheduler", metricsPorts["kube-scheduler"]),
    ...(isAddonEnabled(cluster, "dns") ? tcp("cluster DNS", metricsPorts["kube-dns"]) : []),
    ...(isAddonEnabled(cluster, "gateway") ? tcp(INGRESS_CONTROLLER, METRICS_PORT) : []),
  ];
  const hasPeers = controlPlanes > 1 || roleOf(cluster) === "control-plane";
  return [
    ...api,
    ...savedRegistryPorts(cluster).map(registryListener),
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

const remotely = (address: string, listeners: readonly Listener[]): Listener[] =>
  listeners.map(({ owner, protocol, port }) => ({
    owner,
    protocol,
    port,
    address,
    isRemote: true,
  }));

/** For an address of a bridge without ports, which the runtime does not list among the machine's. */
export const listenersOn = (ip: string, own: readonly Listener[]): Listener[] =>
  remotely(
    ip,
    own.filter(({ address, yields }) => !address && !yields),
  );

const NODE_OWNERS = ["the kubelet", "kube-proxy", "the pod network"];

/**
 * The ports of the nodes in a CIDR, which run what this machine's node runs.
 * @param own this machine's listeners
 */
export const nodeListeners = (cidr: string, own: readonly Listener[]): Listener[] =>
  remotely(
    cidr,
    own.filter(({ owner, yields }) => !yields && NODE_OWNERS.includes(owner)),
  );

/**
 * The further ports of another control plane machine.
 * @param apiServer the HOST:PORT at which this node reaches the API
 */
export const peerControlPlaneListeners = (
  cidr: string,
  apiServer: string | undefined,
): Listener[] =>
  remotely(cidr, [...apiListeners(apiServer), ...tcp("etcd", 2379, 2380), ...metricsListeners]);

const apiListeners = (apiServer: string | undefined): Listener[] =>
  apiServer ? tcp(API_SERVER, urlPort(new URL(`https://${apiServer}`))) : [];

const metricsListeners = Object.entries(metricsPorts).flatMap(([name, port]) => tcp(name, port));

/**
 * What another node needs of the first machine.
 * @param apiServer the HOST:PORT at which that node reaches it
 */
export function remoteListeners(podCidr: string, apiServer: string): Listener[] {
  const api = apiListeners(apiServer);
  return [
    ...remotely(hostOf(new URL(`https://${apiServer}`)), api),
    ...remotely(firstNodeIp(podCidr), [...api, kubeletListener(KUBELET_PORT), ...metricsListeners]),
  ];
}

/** While the Ingress controller serves other machines, no pod or Service may take its ports. */
export function claimIngressPorts(
  { id, ingressAddress = [] }: Pick<ClusterFile, "id" | "ingressAddress">,
  ports: readonly number[],
): void {
  const listeners = ingressAddress
    .filter((ip) => !isLoopback(ip))
    .flatMap((ip) => tcp(INGRESS_CONTROLLER, ...ports).map((l) => ({ ...l, ...onAddress(ip) })));
  new PortClaims(id).listen("ingress", listeners);
}

/** Claims the ports for a start, and releases those of parts that it may not have. */
export function claimListeners(cluster: ClusterFile, listeners: readonly Listener[]): void {
  const claims = new PortClaims(cluster.id);
  claims.listen("cluster", listeners);
  claims.listen("registry", []);
  // Pods start before the controller does.
  claimIngressPorts(cluster, isAddonEnabled(cluster, "gateway") ? heldIngressPorts(cluster) : []);
  if (cluster.proxyMode !== "userspace") claims.listen("services", []);
  if (!isAddonEnabled(cluster, "gateway") || !cluster.ingressAddress) claims.listen("gateway", []);
}
