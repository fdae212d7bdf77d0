import type * as resource from "../../gen/resource/v1beta1.ts";
import { setAllocationDefaults } from "../../validation/claim-status.ts";
import { setRequestDefaults } from "../../validation/devices.ts";
import type { Rules } from "../model/kind.ts";
import { inV1beta1, requestsInV1beta1 } from "./versions.ts";

export const resourceClaimV1beta1: Rules<resource.ResourceClaim> = {
  ...inV1beta1,
  storedAs: "resource.k8s.io/v1/ResourceClaim",
  statusUpdatePreserves: "metadata",
  statusResetFieldsSince: "1.35",
  defaults({ spec, status }) {
    setRequestDefaults(requestsInV1beta1(spec?.devices));
    setAllocationDefaults(status?.allocation);
  },
};
