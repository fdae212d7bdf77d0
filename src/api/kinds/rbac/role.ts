import type * as rbac from "../../gen/rbac/v1.ts";
import { pathSegment } from "../../names.ts";
import { createdAtTable } from "../../printers/column.ts";
import type { Rules } from "../model/kind.ts";
import { validatePolicyRules } from "./shared.ts";

export const role: Rules<rbac.Role> = {
  createOnUpdate: true,
  nameErrors: pathSegment,
  validate: (r, errors) => validatePolicyRules(r.rules, errors, true),
  table: createdAtTable,
};
