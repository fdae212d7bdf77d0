import { autoscalers } from "./10-autoscalers.ts";
import { calicoPolicyTypes } from "./10-calico-policy-types.ts";
import { damagedJson } from "./10-damaged-json.ts";
import { defaultObjects } from "./10-default-objects.ts";
import { missingDefaults } from "./10-missing-defaults.ts";
import { reboundDefaultGroups } from "./10-rebound-default-groups.ts";
import { reclaimFinalizers } from "./10-reclaim-finalizers.ts";
import { userFacingRoles } from "./10-user-facing-roles.ts";
import { corefile } from "./11-corefile.ts";
import type { ObjectMigration } from "./step.ts";

/** In the order in which they run. */
export const steps: readonly ObjectMigration[] = [
  // Format 10.
  damagedJson,
  missingDefaults,
  userFacingRoles,
  defaultObjects,
  autoscalers,
  reboundDefaultGroups,
  calicoPolicyTypes,
  reclaimFinalizers,
  // Format 11.
  corefile,
];
