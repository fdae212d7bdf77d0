export { resourceClaimTemplate as resourceClaimTemplateV1beta2 } from "./resource-claim-template.ts";
