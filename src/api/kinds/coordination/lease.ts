import type * as coordination from "../../gen/coordination/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import type { Rules } from "../model/kind.ts";

export const lease: Rules<coordination.Lease> = {
  allowUnqualifiedFinalizers: true,
  createOnUpdate: true,
  unconditionalUpdate: false,
  validate(l, errors) {
    const seconds = l.spec.leaseDurationSeconds;
    if (seconds !== undefined && seconds <= 0)
      errors.invalid("spec.leaseDurationSeconds", seconds, "must be greater than 0");
    errors.nonNegative("spec.leaseTransitions", l.spec.leaseTransitions);
  },
  table: {
    columns: [nameColumn, text("Holder"), ageColumn],
    cells: (l) => [name(l), l.spec.holderIdentity ?? "", age(l)],
  },
};
