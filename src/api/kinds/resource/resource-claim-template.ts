import type * as resource from "../../gen/resource/v1.ts";
import { setDeviceClaimDefaults, validateDeviceClaim } from "../../validation/devices.ts";
import { validateTemplateMeta } from "../../validation/meta.ts";
import type { Rules } from "../model/kind.ts";
import { sinceV1 } from "./versions.ts";

export const resourceClaimTemplate: Rules<resource.ResourceClaimTemplate> = {
  ...sinceV1,
  returnDeletedObject: true,
  immutable: ["spec"],
  defaults: (t) => setDeviceClaimDefaults(t.spec?.spec?.devices),
  validate(t, errors) {
    validateTemplateMeta(t.spec.metadata, "spec.metadata", errors);
    validateDeviceClaim(t.spec.spec?.devices, "spec.spec.devices", errors);
  },
};
