// Converts pods to endpoints, for both the EndpointSlice and the Endpoints controller
// (k8s.io/endpointslice and k8s.io/kubernetes/pkg/controller/endpoint).

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { isTerminal, sidecarsOf } from "../../api/rules/pods.ts";
import { clusterIPsOf } from "../../api/rules/services.ts";
import { SERVICE_NAME_LABEL, ZONE_LABEL } from "../../api/rules/well-known.ts";
import { hintsEnabled } from "./topology.ts";

export type AddressType = "IPv4" | "IPv6";

export const labels = {
  serviceName: SERVICE_NAME_LABEL,
  managedBy: "endpointslice.kubernetes.io/managed-by",
  skipMirror: "endpointslice.kubernetes.io/skip-mirror",
  headless: "service.kubernetes.io/headless",
  zone: ZONE_LABEL,
} as const;
export const SLICE_MANAGER = "endpointslice-controller.k8s.io";

/** A Service without a cluster IP. */
export const isHeadless = ({ spec }: coreV1.Service): boolean => clusterIPsOf(spec).length === 0;

/** Whether the pod has an address and has not finished. */
export function shouldPodBeInEndpoints(pod: coreV1.Pod, includeTerminating: boolean): boolean {
  if (isTerminal(pod) || (!pod.status?.podIP && !pod.status?.podIPs?.length)) return false;
  return includeTerminating || !pod.metadata.deletionTimestamp;
}

export function addressTypes(service: coreV1.Service): AddressType[] {
  const families = service.spec?.ipFamilies;
  if (families?.length) return families.map((f) => (f === "IPv6" ? "IPv6" : "IPv4"));
  return [service.spec?.clusterIP?.includes(":") ? "IPv6" : "IPv4"];
}

export function podAddresses(pod: coreV1.Pod, type: AddressType): string[] {
  const ips = pod.status?.podIPs?.map((p) => p.ip ?? "") ?? [pod.status?.podIP ?? ""];
  return ips.filter((ip) => ip !== "" && ip.includes(":") === (type === "IPv6"));
}

/**
 * Resolves a Service port's targetPort to a port number on the pod. Returns undefined if no
 * container has the named port.
 */
export function findPort(pod: coreV1.Pod, port: coreV1.ServicePort): number | undefined {
  const target = port.targetPort;
  if (target === undefined || target === 0 || target === "") return port.port;
  if (typeof target === "number") return target;
  const protocol = port.protocol ?? "TCP";
  for (const container of [...pod.spec.containers, ...sidecarsOf(pod.spec)])
    for (const p of container.ports ?? [])
      if (p.name === target && (p.protocol ?? "TCP") === protocol) return p.containerPort;
  return undefined;
}

/** Returns one pod's ports for a Service, omitting named ports that the pod lacks. */
export function endpointPorts(
  service: coreV1.Service,
  pod: coreV1.Pod,
): discoveryV1.EndpointPort[] {
  const ports: discoveryV1.EndpointPort[] = [];
  for (const port of service.spec?.ports ?? []) {
    const number = findPort(pod, port);
    if (number === undefined) continue;
    ports.push({
      name: port.name ?? "",
      protocol: port.protocol ?? "TCP",
      port: number,
      ...(port.appProtocol ? { appProtocol: port.appProtocol } : {}),
    });
  }
  return ports;
}

/** Returns a key that is equal for the same set of ports in any order. */
export const portsKey = (ports: readonly discoveryV1.EndpointPort[]): string =>
  JSON.stringify(
    ports
      .map((p) => [p.name ?? "", p.protocol ?? "TCP", p.port ?? null, p.appProtocol ?? ""])
      .sort(),
  );

/** An endpoint has a hostname only if the pod's subdomain is the Service's name. */
export function hostnameOf(pod: coreV1.Pod, service: coreV1.Service): string | undefined {
  const { hostname, subdomain } = pod.spec;
  return hostname &&
    subdomain === service.metadata.name &&
    pod.metadata.namespace === service.metadata.namespace
    ? hostname
    : undefined;
}

/** Whether the pod is a placeholder for a component that runs as a process (see components.ts). */
export const isPlaceholderPod = (pod: coreV1.Pod): boolean => pod.metadata.name === undefined;

export function targetRefOf(pod: coreV1.Pod): { targetRef?: coreV1.ObjectReference } {
  const { namespace, name, uid } = pod.metadata;
  return isPlaceholderPod(pod) ? {} : { targetRef: { kind: "Pod", namespace, name, uid } };
}

export function sliceEndpoint(
  pod: coreV1.Pod,
  service: coreV1.Service,
  node: coreV1.Node | undefined,
  type: AddressType,
): discoveryV1.Endpoint {
  const serving = isReady(pod);
  const terminating = !!pod.metadata.deletionTimestamp;
  const ready = service.spec?.publishNotReadyAddresses === true || (serving && !terminating);
  const zone = node?.metadata.labels?.[labels.zone];
  const hostname = hostnameOf(pod, service);
  const nodeName = pod.spec.nodeName;
  const endpoint: discoveryV1.Endpoint = {
    addresses: podAddresses(pod, type),
    conditions: { ready, serving, terminating },
    ...(hostname ? { hostname } : {}),
    ...targetRefOf(pod),
    ...(nodeName ? { nodeName } : {}),
    ...(zone ? { zone } : {}),
  };
  const hints =
    ready && !hintsEnabled(service)
      ? hintsFor(service.spec?.trafficDistribution, nodeName, zone)
      : undefined;
  return hints ? { ...endpoint, hints } : endpoint;
}

/**
 * Returns an endpoint's topology hints for the Service's `trafficDistribution`
 * (https://kubernetes.io/docs/concepts/services-networking/service/#traffic-distribution).
 */
function hintsFor(
  distribution: string | undefined,
  node: string | undefined,
  zone: string | undefined,
): discoveryV1.EndpointHints | undefined {
  const forZones = zone ? { forZones: [{ name: zone }] } : undefined;
  if (distribution === "PreferClose" || distribution === "PreferSameZone") return forZones;
  if (distribution === "PreferSameNode" && node) return { forNodes: [{ name: node }], ...forZones };
  return undefined;
}

/**
 * Whether a pod update changed a field that affects its endpoints. Label changes are checked by the
 * caller.
 */
export function endpointChanged(before: coreV1.Pod, after: coreV1.Pod): boolean {
  return (
    before.status?.podIP !== after.status?.podIP ||
    !deepEqual(before.status?.podIPs, after.status?.podIPs) ||
    before.spec.nodeName !== after.spec.nodeName ||
    !before.metadata.deletionTimestamp !== !after.metadata.deletionTimestamp ||
    isTerminal(before) !== isTerminal(after) ||
    isReady(before) !== isReady(after) ||
    before.spec.hostname !== after.spec.hostname ||
    before.spec.subdomain !== after.spec.subdomain
  );
}
