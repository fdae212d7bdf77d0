import type * as coreV1 from "../gen/core/v1.ts";
import { MAX_ADDRESS_PORTS } from "./endpoint-slices.ts";
import { formatAddress, parseAddress } from "./ip.ts";
import { loadBalancerSourceRanges } from "./source-ranges.ts";

type ClusterIPFields = Pick<coreV1.ServiceSpec, "clusterIPs" | "clusterIP">;

/**
 * A Service's cluster IPs, the primary first. Empty if it is headless or has none allocated yet.
 */
export const clusterIPsOf = ({ clusterIPs, clusterIP = "" }: ClusterIPFields = {}): string[] =>
  (clusterIPs?.length ? clusterIPs : [clusterIP]).filter((ip) => ip !== "" && ip !== "None");

/** A Service's external and load balancer IPs, in canonical form. */
export const externalAddressesOf = ({ spec, status }: coreV1.Service): string[] =>
  [...(spec?.externalIPs ?? []), ...(status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip)]
    .map(canonical)
    .filter((ip) => ip !== "");

/**
 * The external addresses that exceed `MAX_ADDRESS_PORTS`. If the source ranges do, those are all,
 * because an address must not be served without them.
 */
export function surplusAddressesOf(service: coreV1.Service): string[] {
  const limit = MAX_ADDRESS_PORTS / (service.spec.ports?.length || 1);
  return externalAddressesOf(service).slice(
    loadBalancerSourceRanges(service).length > limit ? 0 : limit,
  );
}

function canonical(text = ""): string {
  const address = parseAddress(text);
  return address ? formatAddress(address) : "";
}

/**
 * The Service without these external and load balancer IPs. The API lets them be another Service's
 * cluster IP, whose clients they would take.
 */
export function withoutExternalAddresses(
  service: coreV1.Service,
  ips: readonly string[],
): coreV1.Service {
  if (ips.length === 0) return service;
  const { spec, status } = service;
  const removed = new Set(ips);
  const isKept = (ip: string | undefined): boolean => !removed.has(canonical(ip));
  const ingress = status?.loadBalancer?.ingress?.filter(({ ip }) => isKept(ip));
  return {
    ...service,
    spec: { ...spec, externalIPs: spec.externalIPs?.filter(isKept) },
    status: { ...status, loadBalancer: { ingress } },
  };
}
