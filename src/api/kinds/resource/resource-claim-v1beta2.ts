import { resourceClaim } from "./resource-claim.ts";

export const resourceClaimV1beta2: typeof resourceClaim = {
  ...resourceClaim,
  gate: "DynamicResourceAllocation",
  beta: { deprecatedSince: "1.36" },
};
