import type * as resource from "../../gen/resource/v1.ts";
import { deviceClaim, deviceDefaults } from "../../validation/devices.ts";
import { templateMeta } from "../../validation/meta.ts";
import type { Rules } from "../model/kind.ts";

export const resourceClaimTemplate: Rules<resource.ResourceClaimTemplate> = {
  returnsDeleted: true,
  immutable: ["spec"],
  defaults: (t) => deviceDefaults(t.spec?.spec?.devices),
  validate(t, errors) {
    templateMeta(t.spec.metadata, "spec.metadata", errors);
    deviceClaim(t.spec.spec?.devices, "spec.spec.devices", errors);
  },
};
