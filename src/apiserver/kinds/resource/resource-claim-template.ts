import type * as resource from "../../../api/gen/resource/v1.ts";
import type { Strategy } from "../../registry/registry.ts";
import { checkAdminAccessRequests } from "./admin-access.ts";
import { checkSelectors, selectorsOf } from "./selectors.ts";

const selectorFields = ({ spec }: resource.ResourceClaimTemplate) => selectorsOf(spec?.spec?.devices, "spec.spec.devices");

export const resourceClaimTemplate: Strategy<resource.ResourceClaimTemplate> = {
  validate: (template, old) => checkSelectors(selectorFields(template), old && selectorFields(old)),
  validateInCluster: (template, old, parts) => (old ? [] : checkAdminAccessRequests(template, template.spec?.spec?.devices, parts)),
};
