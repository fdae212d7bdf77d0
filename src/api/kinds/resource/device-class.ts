import type * as resource from "../../gen/resource/v1.ts";
import { validateClassConfigurations, validateSelectors } from "../../validation/devices.ts";
import { isExtendedResource } from "../../validation/resource-names.ts";
import type { Rules } from "../model/kind.ts";
import { sinceV1 } from "./versions.ts";

export const deviceClass: Rules<resource.DeviceClass> = {
  ...sinceV1,
  returnDeletedObject: true,
  generation: ["spec"],
  validate({ spec }, errors) {
    validateSelectors(spec?.selectors, "spec.selectors", errors);
    validateClassConfigurations(spec?.config, "spec.config", errors);
    const { extendedResourceName: name } = spec ?? {};
    if (name !== undefined && !isExtendedResource(name))
      errors.invalid("spec.extendedResourceName", name, "must be a valid extended resource name");
  },
};
