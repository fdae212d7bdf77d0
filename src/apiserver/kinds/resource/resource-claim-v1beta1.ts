import type * as v1beta1 from "../../../api/gen/resource/v1beta1.ts";
import { resourceClaim } from "./resource-claim.ts";
import { claimSpecs, v1beta1Strategy } from "./v1beta1-conversion.ts";

export const resourceClaimV1beta1 = v1beta1Strategy<v1beta1.ResourceClaim>(
  claimSpecs,
  resourceClaim,
);
