// Lets policies treat a Service's non-pod endpoints as pods. The cluster DNS can be a process on a
// node, and a rule that allows "kube-dns pods, port 53" must match it, whichever port it listens
// on.

import type * as coreV1 from "../../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../../api/gen/discovery/v1.ts";
import type { Labels } from "../../../api/rules/calico-selector.ts";
import { protocols } from "../../../api/rules/calico-values.ts";
import { usablePorts } from "../../../api/rules/endpoint-slices.ts";
import { formatAddress, parseAddress, parseNetwork } from "../../../api/rules/ip.ts";
import { entityMatches } from "../graph/verdict.ts";
import { KUBERNETES, type Member, ORCHESTRATOR, type Policy, type Rule } from "../model/types.ts";

export interface HostBackend {
  readonly address: string;
  readonly protocol: number;
  /** The Service's port. */
  readonly port: number;
  /** The port on which the process listens. */
  readonly targetPort: number;
  /**
   * A synthetic pod with the Service's labels and the backend's address, against which rules are
   * matched.
   */
  readonly member: Member;
}

/** Returns a Service's endpoints that are not pods. */
export function hostBackendsOf(
  service: coreV1.Service,
  slices: readonly discoveryV1.EndpointSlice[],
  inherited: Labels,
): HostBackend[] {
  const labels = [...inherited, { ...service.metadata.labels, [ORCHESTRATOR]: KUBERNETES }];
  return slices
    .filter(({ addressType }) => addressType !== "FQDN")
    .flatMap((slice) =>
      (slice.endpoints ?? [])
        .filter((e) => e.targetRef?.kind !== "Pod")
        .flatMap(({ addresses = [] }) =>
          addresses.flatMap((text) =>
            usablePorts(slice).flatMap(
              ({ name, port: targetPort, protocol: protocolName }): HostBackend[] => {
                const port = service.spec.ports?.find((p) => (p.name ?? "") === name)?.port;
                if (port === undefined) return [];
                const protocol = protocols[protocolName.toLowerCase()]!;
                const address = formatAddress({
                  family: slice.addressType === "IPv6" ? "IPv6" : "IPv4",
                  value: parseNetwork(`${text}/${slice.addressType === "IPv6" ? 128 : 32}`).base,
                });
                const ports = name ? [{ name, protocol, port }] : [];
                return [
                  {
                    address,
                    protocol,
                    port,
                    targetPort,
                    member: { labels, addresses: [address], ports },
                  },
                ];
              },
            ),
          ),
        ),
    );
}

function ruleForBackend(
  rule: Rule,
  { address, protocol, port, targetPort, member }: HostBackend,
): Rule[] {
  if (rule.protocol !== undefined && rule.protocol !== protocol) return [];
  if (rule.notProtocol === protocol || rule.icmp) return [];
  if (
    !entityMatches(
      rule.destination,
      { address, parsed: parseAddress(address)!, port, members: [member] },
      protocol,
    )
  )
    return [];
  const nets = [parseNetwork(`${address}/${address.includes(":") ? 128 : 32}`)];
  return [
    { ...rule, protocol, destination: { nets, ports: [{ first: targetPort, last: targetPort }] } },
  ];
}

/** Adds an explicit egress rule for each backend that an existing rule would match as a pod. */
export const withHostBackends = (policy: Policy, backends: readonly HostBackend[]): Policy =>
  policy.egress && backends.length > 0
    ? {
        ...policy,
        egress: policy.egress.flatMap((rule) => [
          ...backends.flatMap((o) => ruleForBackend(rule, o)),
          rule,
        ]),
      }
    : policy;
