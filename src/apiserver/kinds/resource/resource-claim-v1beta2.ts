export { resourceClaim as resourceClaimV1beta2 } from "./resource-claim.ts";
