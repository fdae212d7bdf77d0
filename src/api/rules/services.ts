import type * as coreV1 from "../gen/core/v1.ts";
import { formatAddress, parseAddress } from "./ip.ts";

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
  const isKept = (ip: string | undefined): boolean => !ips.includes(canonical(ip));
  const ingress = status?.loadBalancer?.ingress?.filter(({ ip }) => isKept(ip));
  return {
    ...service,
    spec: { ...spec, externalIPs: spec.externalIPs?.filter(isKept) },
    status: { ...status, loadBalancer: { ingress } },
  };
}
