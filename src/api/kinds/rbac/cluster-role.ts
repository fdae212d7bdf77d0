import type * as rbac from "../../gen/rbac/v1.ts";
import { pathSegment } from "../../names.ts";
import { createdAtTable } from "../../printers/column.ts";
import { validateLabelSelector } from "../../validation/meta.ts";
import type { Rules } from "../model/kind.ts";
import { validatePolicyRules } from "./shared.ts";

export const clusterRole: Rules<rbac.ClusterRole> = {
  createOnUpdate: true,
  nameErrors: pathSegment,
  validate(r, errors) {
    validatePolicyRules(r.rules, errors, false);
    const selectors = r.aggregationRule?.clusterRoleSelectors;
    if (r.aggregationRule && !selectors?.length)
      errors.required(
        "aggregationRule.clusterRoleSelectors",
        "at least one clusterRoleSelector required if aggregationRule is non-nil",
      );
    (selectors ?? []).forEach((s, i) => {
      const before = errors.list.length;
      validateLabelSelector(s, `aggregationRule.clusterRoleSelectors[${i}]`, errors);
      if (errors.list.length > before)
        errors.invalid(
          `aggregationRule.clusterRoleSelectors[${i}]`,
          undefined,
          "invalid label selector.",
        );
    });
  },
  table: createdAtTable,
};
