import type * as resource from "../../../api/gen/resource/v1.ts";
import type { Strategy } from "../../registry/registry.ts";
import { checkRequests } from "./admin-access.ts";
import { checkSelectors, selectorsOf } from "./selectors.ts";

const placed = ({ spec }: resource.ResourceClaimTemplate) => selectorsOf(spec?.spec?.devices, "spec.spec.devices");

export const resourceClaimTemplate: Strategy<resource.ResourceClaimTemplate> = {
  validate: (template, old) => checkSelectors(placed(template), old && placed(old)),
  validateInCluster: (template, old, parts) => (old ? [] : checkRequests(template, template.spec?.spec?.devices, parts)),
};
