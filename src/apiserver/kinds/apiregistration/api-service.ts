import type * as apiregistration from "../../../api/gen/apiregistration/v1.ts";
import { localAvailability } from "../../aggregation/availability.ts";
import type { Strategy } from "../../registry/registry.ts";

export const apiService: Strategy<apiregistration.APIService> = {
  prepareCreate(service) {
    const lastTransitionTime = service.metadata.creationTimestamp;
    if (!service.spec?.service)
      service.status = {
        conditions: [{ type: "Available", ...localAvailability, lastTransitionTime }],
      };
  },
};
