import type * as policy from "../../gen/policy/v1.ts";
import { pathSegment } from "../../names.ts";
import { age, ageColumn, name, nameColumn, number, text } from "../../printers/column.ts";
import { validateConditions } from "../../validation/conditions.ts";
import { validateCounts } from "../../validation/counts.ts";
import { validateIntOrPercentUpTo100 } from "../../validation/int-or-percent.ts";
import { validateLabelSelector } from "../../validation/meta.ts";
import type { Rules } from "../model/kind.ts";

const evictionPolicies = ["AlwaysAllow", "IfHealthyBudget"];

export const podDisruptionBudget: Rules<policy.PodDisruptionBudget> = {
  unconditionalUpdate: false,
  nameErrors: pathSegment,
  allowUnqualifiedFinalizers: true,
  generation: ["spec"],
  validate(budget, errors, _, subresource) {
    if (subresource === "status") {
      validateConditions(budget.status?.conditions, "status.conditions", errors);
      validateCounts(
        budget,
        ["disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"],
        errors,
      );
      return;
    }
    const { spec } = budget;
    const { minAvailable: min, maxUnavailable: max, selector } = spec ?? {};
    if (min !== undefined && max !== undefined)
      errors.invalid("spec", spec, "minAvailable and maxUnavailable cannot be both set");
    validateIntOrPercentUpTo100(min, "spec.minAvailable", errors);
    validateIntOrPercentUpTo100(max, "spec.maxUnavailable", errors);
    validateLabelSelector(selector, "spec.selector", errors);
    const { unhealthyPodEvictionPolicy: eviction } = spec ?? {};
    if (eviction !== undefined && !evictionPolicies.includes(eviction))
      errors.notSupported("spec.unhealthyPodEvictionPolicy", eviction, evictionPolicies);
  },
  table: {
    columns: [
      nameColumn,
      text("Min Available"),
      text("Max Unavailable"),
      number("Allowed Disruptions"),
      ageColumn,
    ],
    cells: (p) => [
      name(p),
      String(p.spec.minAvailable ?? "N/A"),
      String(p.spec.maxUnavailable ?? "N/A"),
      p.status?.disruptionsAllowed ?? 0,
      age(p),
    ],
  },
};
