import type * as resource from "../../../api/gen/resource/v1.ts";
import { withoutStaleReports } from "../../../api/validation/claim-status.ts";
import type { Strategy } from "../../registry/registry.ts";
import { checkRequests, checkResults } from "./admin-access.ts";
import { checkSelectors, selectorsOf } from "./selectors.ts";
import { checkStatusAccess } from "./status-access.ts";

export const resourceClaim: Strategy<resource.ResourceClaim> = {
  // The spec is immutable, so selectors are checked only on create.
  validate: ({ spec }, old) => (old ? [] : checkSelectors(selectorsOf(spec?.devices, "spec.devices"))),
  validateInCluster: (claim, old, parts) => (old ? checkResults(claim, old, parts) : checkRequests(claim, claim.spec?.devices, parts)),
  async guardStatus({ object, old, context, verb, gates }, parts) {
    if (gates.enabled("DRAResourceClaimGranularStatusAuthorization"))
      await checkStatusAccess(object, old?.status ?? {}, { user: context.user, verb }, parts.escalation.allowed);
  },
  prepareStatus(next, old) {
    next.status = withoutStaleReports(next.status ?? {}, old.status ?? {});
  },
};
