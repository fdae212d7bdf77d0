// Finds what a connection to an IP address reaches, because policies apply after DNAT.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { serviceKeyOf, usablePort } from "../../api/rules/endpoint-slices.ts";
import {
  contains,
  familyOf,
  type Network,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { explainMissingPorts } from "../../api/rules/missing-ports.ts";
import { NODE_PORTS_ANNOTATION } from "../../api/rules/node-firewall.ts";
import { loadBalancerSourceRanges } from "../../api/rules/source-ranges.ts";
import { keyOf } from "../../client/resources.ts";
import { podAddresses } from "./convert/kubernetes.ts";
import type { ReachQuery } from "./reach.ts";

interface Dialed {
  /** In canonical form. */
  address: string;
  protocol: string;
  port: number;
  /** The client's node. */
  node: string | undefined;
  /** The client's addresses, if it has its own. */
  sources?: readonly string[];
}

interface Objects {
  nodes: readonly coreV1.Node[];
  pods: readonly coreV1.Pod[];
  services: readonly coreV1.Service[];
  endpointSlices: readonly discoveryV1.EndpointSlice[];
}

type Endpoint = Pick<Dialed, "address" | "port"> &
  Pick<ReachQuery, "isMasqueraded"> & {
    /** The node that translates the dialed address. */
    entry?: string | undefined;
  };

export const nodeAt = (nodes: readonly coreV1.Node[], address: string): string | undefined =>
  nodes.find(({ status }) => status?.addresses?.some((each) => each.address === address))?.metadata
    .name;

/** The addresses of a Service that kube-proxy translates. */
const addressesOf = ({ spec, status }: coreV1.Service): (string | undefined)[] => [
  ...(spec.clusterIPs ?? []),
  ...(spec.externalIPs ?? []),
  ...(status?.loadBalancer?.ingress ?? [])
    .filter(({ ipMode }) => ipMode !== "Proxy")
    .map(({ ip }) => ip),
];

/** @param node the node that has the dialed address */
function dialedServiceOf(
  dialed: Dialed,
  node: string | undefined,
  objects: Objects,
): { service: coreV1.Service; servicePort: coreV1.ServicePort } | undefined {
  const dialedPortOf = (service: coreV1.Service) =>
    service.spec.ports?.find(({ port, nodePort, protocol = "TCP" }) => {
      if (protocol !== dialed.protocol) return false;
      if (node !== undefined && nodePort === dialed.port) return true;
      return port === dialed.port && addressesOf(service).includes(dialed.address);
    });
  const service = objects.services.find(dialedPortOf);
  const servicePort = service && dialedPortOf(service);
  return service && servicePort && { service, servicePort };
}

/** The ready endpoints behind an address of a Service, or behind a node port. */
function endpointsOf(dialed: Dialed, node: string | undefined, objects: Objects): Endpoint[] {
  const { service, servicePort } = dialedServiceOf(dialed, node, objects) ?? {};
  if (!service || !servicePort) return [];
  const isClusterIp = service.spec.clusterIPs?.includes(dialed.address);
  const isMasqueraded = !isClusterIp && service.spec.externalTrafficPolicy !== "Local";
  // The client's own node translates every address of a Service, but only its own node ports.
  const entry = servicePort.nodePort === dialed.port ? (node ?? dialed.node) : dialed.node;
  const isLocal = isClusterIp
    ? service.spec.internalTrafficPolicy === "Local"
    : !isMasqueraded && entry !== dialed.node;
  return objects.endpointSlices
    .filter((slice) => serviceKeyOf(slice) === keyOf(service))
    .filter(({ addressType }) => addressType === familyOf(dialed.address))
    .flatMap((slice) => {
      const port = usablePort(slice, servicePort.name);
      if (port === undefined) return [];
      return (slice.endpoints ?? [])
        .filter(({ conditions }) => conditions?.ready !== false)
        .filter(({ nodeName }) => !isLocal || nodeName === entry)
        .map(({ addresses }) => ({ address: addresses[0]!, port, isMasqueraded, entry }));
    });
}

/** The pod that has the dialed port as a host port. */
function hostPortOf(dialed: Dialed, node: string | undefined, { pods }: Objects): Endpoint[] {
  const isDialed = ({ hostPort, hostIP, protocol = "TCP" }: coreV1.ContainerPort): boolean =>
    hostPort === dialed.port &&
    protocol === dialed.protocol &&
    (!hostIP || ["0.0.0.0", "::", dialed.address].includes(hostIP));
  return pods
    .filter(({ spec }) => node !== undefined && spec.nodeName === node && !spec.hostNetwork)
    .flatMap((pod) => {
      const port = pod.spec.containers.flatMap(({ ports }) => ports ?? []).find(isDialed);
      const address = podAddresses(pod).find((ip) => familyOf(ip) === familyOf(dialed.address));
      return port && address ? [{ address, port: port.containerPort, entry: node }] : [];
    });
}

/** A node writes its own annotation, so it may be anything. */
function validNetwork(cidr: string): Network[] {
  try {
    return [parseNetwork(cidr)];
  } catch {
    return [];
  }
}

/** Whether a list has CIDRs of the address's family, and none with the address. */
function excludes(cidrs: readonly string[], ip: string): boolean {
  const address = parseAddress(ip)!;
  const networks = cidrs.flatMap(validNetwork).filter(({ family }) => family === address.family);
  return networks.length > 0 && !networks.some((network) => contains(network, address));
}

/** Says why kube-proxy does not serve an address of a Service to the client, if it does not. */
function findExclusion(
  dialed: Dialed,
  node: string | undefined,
  objects: Objects,
): string | undefined {
  const { service, servicePort } = dialedServiceOf(dialed, node, objects) ?? {};
  if (!service || !servicePort) return undefined;
  const { address, port, sources = [] } = dialed;
  if (port !== servicePort.port || !addressesOf(service).includes(address)) {
    const { annotations } = objects.nodes.find(({ metadata }) => metadata.name === node)!.metadata;
    const served = annotations?.[NODE_PORTS_ANNOTATION] ?? "";
    return excludes(served.split(","), address)
      ? `node ${node} serves node ports only on its addresses in ${served} (nodeport-addresses)`
      : undefined;
  }
  const source = sources.find((ip) => familyOf(ip) === familyOf(address));
  const isBalancer = service.status?.loadBalancer?.ingress?.some(({ ip }) => ip === address);
  return source && isBalancer && excludes(loadBalancerSourceRanges(service), source)
    ? `the loadBalancerSourceRanges of Service ${keyOf(service)} exclude ${source}`
    : undefined;
}

/** Says why an address of a Service leads nowhere, if it does. */
export function findDeadEnd(dialed: Dialed, objects: Objects): string | undefined {
  const node = nodeAt(objects.nodes, dialed.address);
  const exclusion = findExclusion(dialed, node, objects);
  if (exclusion) return exclusion;
  if (endpointsOf(dialed, node, objects).length + hostPortOf(dialed, node, objects).length > 0)
    return undefined;
  const { service, servicePort } = dialedServiceOf(dialed, node, objects) ?? {};
  if (!service || !servicePort) {
    const owner = objects.services.find(({ spec }) => spec.clusterIPs?.includes(dialed.address));
    return owner && `Service ${keyOf(owner)} has no ${dialed.protocol} port ${dialed.port}`;
  }
  const slices = objects.endpointSlices.filter((slice) => serviceKeyOf(slice) === keyOf(service));
  const { clusterIPs, internalTrafficPolicy, externalTrafficPolicy } = service.spec;
  const policy = clusterIPs?.includes(dialed.address)
    ? internalTrafficPolicy
    : externalTrafficPolicy;
  const where = policy === "Local" ? " that its traffic policy Local allows" : "";
  const reason = explainMissingPorts([servicePort], slices);
  return `Service ${keyOf(service)} has no ready endpoints${where}${reason ? `; ${reason}` : ""}`;
}

/** Returns at least one destination: a pod, or an address that is no pod's. */
export function destinationsOf(
  dialed: Dialed,
  objects: Objects,
): Pick<ReachQuery, "to" | "family" | "port" | "isMasqueraded" | "via">[] {
  const owners = new Map(
    objects.pods.flatMap((pod) => podAddresses(pod).map((address) => [address, pod] as const)),
  );
  const node = nodeAt(objects.nodes, dialed.address);
  const endpoints = [...endpointsOf(dialed, node, objects), ...hostPortOf(dialed, node, objects)];
  const reached: Endpoint[] = endpoints.length > 0 ? endpoints : [dialed];
  return reached.map(({ address, port, isMasqueraded, entry }) => ({
    to: owners.get(address) ?? address,
    family: familyOf(address),
    port,
    isMasqueraded,
    via:
      entry !== undefined && entry !== dialed.node
        ? { node: entry, address: dialed.address, port: dialed.port }
        : undefined,
  }));
}
