import type * as resource from "../../gen/resource/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import {
  setAllocationDefaults,
  validateResourceClaimStatus,
} from "../../validation/claim-status.ts";
import { setDeviceClaimDefaults, validateDeviceClaim } from "../../validation/devices.ts";
import type { Rules } from "../model/kind.ts";
import { sinceV1 } from "./versions.ts";

function state({ metadata, status }: resource.ResourceClaim): string {
  const { deletionTimestamp: deleted } = metadata;
  const states = deleted ? ["deleted"] : [];
  if (status?.allocation)
    states.push("allocated", ...(status.reservedFor?.length ? ["reserved"] : []));
  else if (!deleted) states.push("pending");
  return states.join(",");
}

export const resourceClaim: Rules<resource.ResourceClaim> = {
  ...sinceV1,
  returnDeletedObject: true,
  statusUpdatePreserves: "metadata",
  statusResetFieldsSince: "1.35",
  immutable: ["spec"],
  defaults({ spec, status }) {
    setDeviceClaimDefaults(spec?.devices);
    setAllocationDefaults(status?.allocation);
  },
  validate(c, errors, old, subresource) {
    if (subresource === "status") validateResourceClaimStatus(c, old, errors);
    if (old && (subresource || errors.gates.has("DeclarativeDeviceValidation")))
      errors.skip("spec");
    else validateDeviceClaim(c.spec.devices, "spec.devices", errors);
  },
  table: {
    columns: [nameColumn, text("State"), ageColumn],
    cells: (c) => [name(c), state(c), age(c)],
  },
};
