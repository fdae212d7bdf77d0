import { resourceClaimTemplate } from "./resource-claim-template.ts";

export const resourceClaimTemplateV1beta2: typeof resourceClaimTemplate = {
  ...resourceClaimTemplate,
  gate: "DynamicResourceAllocation",
  beta: { deprecatedSince: "1.36" },
};
