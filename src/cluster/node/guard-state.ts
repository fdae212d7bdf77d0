// What each of the cluster's objects adds to the state of the machine's guard.

import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { usablePorts } from "../../api/rules/endpoint-slices.ts";
import { contains, formatAddress, type Network, parseAddress } from "../../api/rules/ip.ts";
import { MACHINE_ADDRESS_ANNOTATION } from "../../api/rules/node-join.ts";
import { surplusAddressesOf, withoutExternalAddresses } from "../../api/rules/services.ts";
import { lacksKubelet } from "../../api/rules/simulated.ts";
import { GATEWAY_SERVICE_LABEL } from "../../api/rules/well-known.ts";
import { asCidr, type GuardState } from "../../network/model/model.ts";
import type { Endpoint, Port } from "../../network/model/ports.ts";
import { DNS_SLICE_MANAGER, MANAGED_BY_LABEL } from "../model/dns-slice.ts";

const CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane";

/** Undefined if the object adds nothing, as most do. */
export type GuardPart =
  (Partial<GuardState> & { backends?: Endpoint[]; isControlPlane?: boolean }) | undefined;

/** The texts become firewall rules, and not every field is validated. */
const validIps = (texts: readonly (string | undefined)[]): string[] =>
  texts.flatMap((text) => parseAddress(text ?? "") ?? []).map(formatAddress);

const portOf = (protocol: string | undefined, port: number): Port => ({
  protocol: (protocol ?? "TCP").toLowerCase(),
  port,
});

/** @param publishesGateway whether the user serves Ingresses and Gateways to other machines */
export function servicePart(service: core.Service, publishesGateway: boolean): GuardPart {
  const { metadata, spec, status } = withoutExternalAddresses(service, surplusAddressesOf(service));
  if (metadata.labels?.[GATEWAY_SERVICE_LABEL] !== undefined && !publishesGateway) return undefined;
  const ingress = status?.loadBalancer?.ingress ?? [];
  const ips = validIps([...ingress.map(({ ip }) => ip), ...(spec.externalIPs ?? [])]);
  const published = ips.flatMap((ip) =>
    (spec.ports ?? []).map(({ protocol, port }) => ({ ip, ...portOf(protocol, port) })),
  );
  return published.length > 0 ? { published } : undefined;
}

/**
 * The endpoints that are not the cluster's pods. Another node's kube-proxy sends pods straight to
 * those on the machine itself, and a node port may lead through the machine to the others.
 * @param addresses the machine's
 * @param inside the cluster's CIDRs
 */
export function slicePart(
  slice: discovery.EndpointSlice,
  addresses: ReadonlySet<string>,
  inside: readonly Network[],
): GuardPart {
  const listed = (slice.endpoints ?? []).flatMap((endpoint) => endpoint.addresses);
  const local = listed.filter((ip) => addresses.has(ip));
  const remote = listed
    .flatMap((ip) => (addresses.has(ip) ? [] : (parseAddress(ip) ?? [])))
    .filter((address) => !inside.some((cidr) => contains(cidr, address)))
    .map(formatAddress);
  if (local.length + remote.length === 0) return undefined;
  const ports = usablePorts(slice).map(({ protocol, port }) => portOf(protocol, port));
  const withPorts = (ips: readonly string[]): Endpoint[] =>
    ips.flatMap((ip) => ports.map((port) => ({ ip, ...port })));
  const { labels = {} } = slice.metadata;
  const isAddon =
    labels[GATEWAY_SERVICE_LABEL] !== undefined || labels[MANAGED_BY_LABEL] === DNS_SLICE_MANAGER;
  return {
    ...(local.length > 0 && { [isAddon ? "closed" : "endpoints"]: withPorts(local) }),
    ...(remote.length > 0 && { backends: withPorts(remote) }),
  };
}

export function hostNetworkPodPart({ spec }: core.Pod): GuardPart {
  const ownPorts = [...(spec.initContainers ?? []), ...spec.containers].flatMap(({ ports = [] }) =>
    ports.map(({ protocol, containerPort }) => portOf(protocol, containerPort)),
  );
  return ownPorts.length > 0 ? { ownPorts } : undefined;
}

/** Another node may reach everything, from the addresses that it reports. */
export function peerPart(node: core.Node): GuardPart {
  if (lacksKubelet(node)) return undefined;
  const ips = validIps([
    ...(node.metadata.annotations?.[MACHINE_ADDRESS_ANNOTATION]?.split(",") ?? []),
    ...(node.status?.addresses ?? []).flatMap((a) => (a.type === "InternalIP" ? [a.address] : [])),
  ]);
  const isControlPlane = node.metadata.labels?.[CONTROL_PLANE_LABEL] !== undefined;
  return ips.length > 0 ? { allowedSources: ips.map(asCidr), isControlPlane } : undefined;
}
