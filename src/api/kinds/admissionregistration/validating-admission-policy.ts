import type * as admissionregistration from "../../gen/admissionregistration/v1.ts";
import { age, ageColumn, name, nameColumn, number, text } from "../../printers/column.ts";
import { validateConditions } from "../../validation/conditions.ts";
import type { Rules } from "../model/kind.ts";
import { paramKindCell } from "./policy.ts";
import { matchDefaults } from "./webhook.ts";

export const validatingAdmissionPolicy: Rules<admissionregistration.ValidatingAdmissionPolicy> = {
  unconditionalUpdate: false,
  allowUnqualifiedFinalizers: true,
  generation: ["spec"],
  defaults({ spec }) {
    spec.failurePolicy ??= "Fail";
    matchDefaults(spec.matchConstraints);
  },
  validate: ({ status }, errors) =>
    validateConditions(status?.conditions, "status.conditions", errors),
  table: {
    columns: [nameColumn, number("Validations"), text("ParamKind"), ageColumn],
    cells: (p) => [
      name(p),
      p.spec.validations?.length ?? 0,
      paramKindCell(p.spec.paramKind),
      age(p),
    ],
  },
  statusUpdatePreserves: "metadata",
};
