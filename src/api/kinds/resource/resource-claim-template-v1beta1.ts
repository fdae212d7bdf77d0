import type * as resource from "../../gen/resource/v1beta1.ts";
import { setRequestDefaults } from "../../validation/devices.ts";
import type { Rules } from "../model/kind.ts";
import { inV1beta1, requestsInV1beta1 } from "./versions.ts";

export const resourceClaimTemplateV1beta1: Rules<resource.ResourceClaimTemplate> = {
  ...inV1beta1,
  storedAs: "resource.k8s.io/v1/ResourceClaimTemplate",
  defaults: (template) => setRequestDefaults(requestsInV1beta1(template.spec?.spec?.devices)),
};
