// The endpoints of the Service kube-dns.

import type * as discovery from "../../api/gen/discovery/v1.ts";
import { familyOf } from "../../api/rules/ip.ts";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { SERVICE_NAME_LABEL } from "../../api/rules/well-known.ts";

/** Where the DNS server listens. */
export interface DnsEndpoint {
  host: string;
  port: number;
}

export const DNS_SERVICE_NAME = "kube-dns";

export const MANAGED_BY_LABEL = "endpointslice.kubernetes.io/managed-by";
export const DNS_SLICE_MANAGER = "kubun.dev";

export const dnsPorts = (port: number) => [
  { name: "dns", protocol: "UDP" as const, port },
  { name: "dns-tcp", protocol: "TCP" as const, port },
  { name: "metrics", protocol: "TCP" as const, port: metricsPorts["kube-dns"] },
];

/** The EndpointSlice for the DNS server of one machine. */
export const dnsSlice = (
  name: string,
  { host, port }: DnsEndpoint,
  ready: boolean,
): discovery.EndpointSlice => ({
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  metadata: {
    namespace: "kube-system",
    name,
    labels: { [SERVICE_NAME_LABEL]: DNS_SERVICE_NAME, [MANAGED_BY_LABEL]: DNS_SLICE_MANAGER },
  },
  addressType: familyOf(host),
  endpoints: [{ addresses: [host], conditions: { ready, serving: ready, terminating: false } }],
  ports: dnsPorts(port),
});
