// Converts a Service and its EndpointSlices to one entry per port, with the endpoints that may
// serve it.

import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import { usablePorts } from "../api/rules/endpoint-slices.ts";
import {
  contains,
  type Family,
  formatNetwork,
  parseAddress,
  parseNetwork,
} from "../api/rules/ip.ts";
import { clusterIPsOf } from "../api/rules/services.ts";
import { loadBalancerSourceRanges } from "../api/rules/source-ranges.ts";
import { GATEWAY_SERVICE_LABEL } from "../api/rules/well-known.ts";
import { addressesOf } from "./family.ts";
import { loadBalancingOf } from "./load-balancing.ts";
import type { LoadBalancing } from "./settings.ts";
import { filterByHints, type LocalNode } from "./topology.ts";

export interface Endpoint {
  ip: string;
  port: number;
  /** Whether the endpoint is on this node. */
  local: boolean;
}

export interface ServicePort {
  namespace: string;
  service: string;
  /** Empty when the service has one port without a name. */
  portName: string;
  protocol: "tcp" | "udp" | "sctp";
  clusterIPs: string[];
  port: number;
  /** 0 for none. */
  nodePort: number;
  externalIPs: string[];
  /** The load balancer IPs with ipMode VIP. */
  loadBalancerVIPs: string[];
  /** The CIDRs that may reach the load balancer IPs. Empty allows all. */
  loadBalancerSourceRanges: string[];
  /** The ClientIP session affinity timeout in seconds; undefined without affinity. */
  affinity: number | undefined;
  loadBalancing: LoadBalancing;
  internalPolicyLocal: boolean;
  externalPolicyLocal: boolean;
  /** Whether the endpoint is the built-in gateway, which decides by its clients' addresses. */
  isGateway?: boolean;
  /** Endpoints for traffic that may go to any node. */
  cluster: Endpoint[];
  /** Endpoints for traffic that has to stay on this node. */
  local: Endpoint[];
  /**
   * For UDP, the endpoints that keep the flows they have. As with a TCP connection, traffic
   * policies, hints and termination only decide where a new flow goes.
   */
  serving?: Endpoint[] | undefined;
}

/** The endpoints of a port's cluster IPs. */
export const internalEndpoints = (p: ServicePort): Endpoint[] =>
  p.internalPolicyLocal ? p.local : p.cluster;

/** The endpoints of its node port and external addresses, for clients outside the cluster. */
export const externalEndpoints = (p: ServicePort): Endpoint[] =>
  p.externalPolicyLocal ? p.local : p.cluster;

/** A Service or slice with one of these labels, of any value, is not proxied. */
const skipLabels = ["service.kubernetes.io/service-proxy-name", "service.kubernetes.io/headless"];
export const isSkipped = ({ metadata }: coreV1.Service | discoveryV1.EndpointSlice) =>
  skipLabels.some((label) => metadata.labels?.[label] !== undefined);

/**
 * False for headless and ExternalName Services, and for Services that are labeled for another
 * service proxy.
 */
export function isProxied(service: coreV1.Service): boolean {
  return (
    clusterIPsOf(service.spec).length > 0 &&
    service.spec?.type !== "ExternalName" &&
    !isSkipped(service)
  );
}

interface Candidate extends Endpoint {
  ready: boolean;
  /** Terminating but still serving. Used only if no endpoint is ready (KEP-1669). */
  servingTerminating: boolean;
  /** Whether it keeps its UDP flows. */
  keepsFlows: boolean;
  hints: discoveryV1.EndpointHints | undefined;
}

/** Of two entries for one endpoint, the more usable one counts, and then the local one. */
const rankOf = ({ ready, servingTerminating, local }: Candidate): number =>
  2 * (ready ? 2 : Number(servingTerminating)) + Number(local);

const endpointOf = ({ ip, port, local }: Candidate): Endpoint => ({ ip, port, local });

/** A slice that serves a port of its Service, and the number of that port on its endpoints. */
interface Target {
  slice: discoveryV1.EndpointSlice;
  port: number;
}

/** By the port's protocol and name. */
const targetsByPort = (
  slices: readonly discoveryV1.EndpointSlice[],
  family: Family,
): Map<string, Target[]> =>
  Map.groupBy(
    slices
      .filter((slice) => slice.addressType === family && !isSkipped(slice))
      .flatMap((slice) => usablePorts(slice).map((port) => ({ slice, ...port }))),
    ({ protocol, name }) => `${protocol} ${name}`,
  );

function candidates(targets: readonly Target[], node: string, family: Family): Candidate[] {
  const found = new Map<string, Candidate>();
  for (const { slice, port } of targets) {
    for (const { addresses, conditions, nodeName, hints } of slice.endpoints ?? []) {
      const [ip] = addressesOf(family, addresses.slice(0, 1));
      if (!ip) continue;
      const ready = conditions?.ready ?? true;
      const servingTerminating = (conditions?.serving ?? true) && conditions?.terminating === true;
      const candidate = {
        ip,
        port,
        local: nodeName === node,
        ready,
        servingTerminating,
        keepsFlows: ready || servingTerminating || conditions?.serving === true,
        hints,
      };
      const before = found.get(`${ip}:${port}`);
      // A pod may be in two slices for a moment, while it moves.
      if (!before || rankOf(candidate) > rankOf(before)) found.set(`${ip}:${port}`, candidate);
    }
  }
  return [...found.values()].sort((a, b) =>
    a.ip === b.ip ? a.port - b.port : a.ip < b.ip ? -1 : 1,
  );
}

function usableEndpoints(
  all: readonly Candidate[],
  filterReady = (ready: readonly Candidate[]) => ready,
): Endpoint[] {
  const ready = all.filter((e) => e.ready);
  const selected = ready.length > 0 ? filterReady(ready) : all.filter((e) => e.servingTerminating);
  return selected.map(endpointOf);
}

/** The loadBalancerSourceRanges of one family. Empty allows all. */
function sourceRangesOf(
  service: coreV1.Service,
  family: Family,
  loadBalancerIPs: string[],
  localNode: LocalNode,
): string[] {
  const networks = loadBalancerSourceRanges(service)
    .map(parseNetwork)
    .filter((n) => n.family === family);
  if (networks.length === 0 || networks.some((n) => n.prefix === 0)) return [];
  const isNodeAllowed = (localNode.addresses ?? [])
    .flatMap((text) => parseAddress(text) ?? [])
    .some((a) => networks.some((n) => contains(n, a)));
  // If the node is allowed, also allow the load balancer IPs: a node that has such an IP assigned
  // uses it as the source address.
  return [...new Set([...networks.map(formatNetwork), ...(isNodeAllowed ? loadBalancerIPs : [])])];
}

/** Returns no ports if the Service has no cluster IP of this family. */
export function servicePorts(
  service: coreV1.Service,
  slices: readonly discoveryV1.EndpointSlice[],
  localNode: LocalNode,
  family: Family,
  defaultLoadBalancing: LoadBalancing = "auto",
): ServicePort[] {
  if (!isProxied(service)) return [];
  const { spec, metadata, status } = service;
  const clusterIPs = addressesOf(family, clusterIPsOf(spec));
  if (clusterIPs.length === 0) return [];
  const loadBalancerIPs = (status?.loadBalancer?.ingress ?? [])
    .filter((i) => (i.ipMode ?? "VIP") === "VIP")
    .map((i) => i.ip ?? "");
  const loadBalancerVIPs = [...new Set(addressesOf(family, loadBalancerIPs))];
  const externalIPs = [
    ...new Set(addressesOf(family, spec.externalIPs ?? [])).difference(new Set(loadBalancerVIPs)),
  ];
  const sourceRanges =
    loadBalancerVIPs.length > 0 ? sourceRangesOf(service, family, loadBalancerVIPs, localNode) : [];
  const targets = targetsByPort(slices, family);
  const sticky = spec.sessionAffinity === "ClientIP";
  return (spec.ports ?? []).map((p) => {
    const protocol = p.protocol ?? "TCP";
    const all = candidates(
      targets.get(`${protocol} ${p.name ?? ""}`) ?? [],
      localNode.node,
      family,
    );
    return {
      namespace: metadata.namespace!,
      service: metadata.name!,
      portName: p.name ?? "",
      protocol: protocol.toLowerCase() as ServicePort["protocol"],
      clusterIPs,
      port: p.port,
      nodePort: p.nodePort ?? 0,
      externalIPs,
      loadBalancerVIPs,
      loadBalancerSourceRanges: sourceRanges,
      affinity: sticky
        ? (spec.sessionAffinityConfig?.clientIP?.timeoutSeconds ?? 10_800)
        : undefined,
      loadBalancing: loadBalancingOf(service, defaultLoadBalancing),
      internalPolicyLocal: spec.internalTrafficPolicy === "Local",
      externalPolicyLocal: spec.externalTrafficPolicy === "Local",
      isGateway: metadata.labels?.[GATEWAY_SERVICE_LABEL] !== undefined,
      cluster: usableEndpoints(all, (ready) => filterByHints(ready, localNode)),
      local: usableEndpoints(all.filter((e) => e.local)),
      serving: protocol === "UDP" ? all.filter((e) => e.keepsFlows).map(endpointOf) : undefined,
    };
  });
}
