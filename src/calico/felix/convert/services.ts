// Endpoints of Services, for rules that name a Service.
import type * as discoveryV1 from "../../../api/gen/discovery/v1.ts";
import { protocols } from "../../../api/rules/calico-values.ts";
import { serviceKeyOf, usablePorts } from "../../../api/rules/endpoint-slices.ts";
import { formatAddress, parseAddress } from "../../../api/rules/ip.ts";
import { type Member, type Policy, SERVICE, servicePort } from "../model/types.ts";

/** Returns undefined for a slice without a Service. */
export function memberOfSlice(slice: discoveryV1.EndpointSlice): Member | undefined {
  const service = serviceKeyOf(slice);
  if (!service) return undefined;
  return {
    labels: [{ [SERVICE]: service }],
    addresses: (slice.endpoints ?? []).flatMap(({ addresses = [] }) =>
      addresses.flatMap((text) => {
        const address = parseAddress(text);
        return address ? [formatAddress(address)] : [];
      }),
    ),
    ports: usablePorts(slice).map(({ port, protocol }) => ({
      name: servicePort(service),
      protocol: protocols[protocol.toLowerCase()]!,
      port,
    })),
  };
}

/** The Services that a policy's rules name, as "namespace/name". */
export const servicesOf = (policy: Policy): string[] =>
  [...(policy.ingress ?? []), ...(policy.egress ?? [])]
    .flatMap(({ source, destination }) => [source?.selector, destination?.selector])
    .flatMap((selector) =>
      selector?.op === "in" && selector.key === SERVICE ? selector.values : [],
    );
