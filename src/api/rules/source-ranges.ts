import type * as core from "../gen/core/v1.ts";

export const SOURCE_RANGES = "service.beta.kubernetes.io/load-balancer-source-ranges";

/** The CIDRs that may reach a load balancer, from the field or else the annotation. Empty allows all. */
export function loadBalancerSourceRanges({ metadata, spec }: core.Service): string[] {
  const ranges = spec.loadBalancerSourceRanges?.length
    ? spec.loadBalancerSourceRanges
    : (metadata.annotations?.[SOURCE_RANGES]?.split(",") ?? []);
  return ranges.map((text) => text.trim()).filter(Boolean);
}
