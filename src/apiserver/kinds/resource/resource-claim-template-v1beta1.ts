import type * as v1beta1 from "../../../api/gen/resource/v1beta1.ts";
import { resourceClaimTemplate } from "./resource-claim-template.ts";
import { templateSpecs, v1beta1Strategy } from "./v1beta1-conversion.ts";

export const resourceClaimTemplateV1beta1 = v1beta1Strategy<v1beta1.ResourceClaimTemplate>(
  templateSpecs,
  resourceClaimTemplate,
);
