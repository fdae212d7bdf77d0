import type * as scheduling from "../../gen/scheduling/v1beta1.ts";
import { dns1123Label, dns1123Subdomain } from "../../names.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { condition } from "../../rules/conditions.ts";
import { INITIALLY_SCHEDULED } from "../../rules/pod-groups.ts";
import { validateConditions } from "../../validation/conditions.ts";
import { isUnchanged, requireName, validateGroupSettings } from "../../validation/pod-group.ts";
import type { Rules } from "../model/kind.ts";

function stateOf(group: scheduling.PodGroup): string {
  const scheduled = condition(group, INITIALLY_SCHEDULED)?.status;
  const placement = scheduled === "True" ? "Scheduled" : scheduled ? "Unschedulable" : "Pending";
  return condition(group, "DisruptionTarget")?.reason ?? placement;
}

export const podGroup: Rules<scheduling.PodGroup> = {
  gate: "GenericWorkload",
  unconditionalUpdate: false,
  allowUnqualifiedFinalizers: false,
  statusUpdatePreserves: "allMetadata",
  defaults(group) {
    group.spec ??= { schedulingPolicy: {} };
    group.spec.disruptionMode ??= { single: {} };
  },
  validate({ spec = { schedulingPolicy: {} }, status }, errors, old) {
    const { workloadRef } = spec;
    if (isUnchanged(spec, old?.spec, "workloadRef", "spec", errors) && workloadRef) {
      const path = "spec.workloadRef";
      requireName(workloadRef.workloadName, dns1123Subdomain, `${path}.workloadName`, errors);
      requireName(workloadRef.templateName, dns1123Label, `${path}.templateName`, errors);
    }
    validateGroupSettings(spec, old?.spec, "spec", errors);
    validateConditions(status?.conditions, "status.conditions", errors);
  },
  table: {
    columns: [nameColumn, text("Policy"), text("Workload"), text("Status"), ageColumn],
    cells: (group) => [
      name(group),
      group.spec.schedulingPolicy.gang ? "Gang" : "Basic",
      group.spec.workloadRef?.workloadName ?? "<none>",
      stateOf(group),
      age(group),
    ],
  },
};
