// Chooses the node through which the machine reaches each LoadBalancer IP. Pure.
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { contains, formatAddress, type Network, parseAddress } from "../../api/rules/ip.ts";

/** Any other IP in a status could take traffic of the machine away from its owner. */
export function routableIps({ spec, status }: core.Service, own: readonly Network[]): string[] {
  if (spec.type !== "LoadBalancer") return [];
  return (status?.loadBalancer?.ingress ?? []).flatMap(({ ip = "" }) => {
    const address = parseAddress(ip);
    return address && own.some((cidr) => contains(cidr, address)) ? formatAddress(address) : [];
  });
}

/**
 * Returns the index of a Ready node that serves the Service, or else that of the first node.
 * @param nodes by index; undefined for a Node that was deleted
 * @param slices those of the Service
 */
export function entryNodeOf(
  { spec }: core.Service,
  nodes: readonly (core.Node | undefined)[],
  slices: readonly discovery.EndpointSlice[],
): number {
  const endpoints = slices.flatMap((slice) => slice.endpoints ?? []);
  const withEndpoints = new Set(
    endpoints.filter(({ conditions }) => conditions?.ready !== false).map((each) => each.nodeName),
  );
  const serves = (node: core.Node | undefined): boolean =>
    node !== undefined &&
    isReady(node) &&
    (spec.externalTrafficPolicy !== "Local" || withEndpoints.has(node.metadata.name));
  return Math.max(0, nodes.findIndex(serves));
}
