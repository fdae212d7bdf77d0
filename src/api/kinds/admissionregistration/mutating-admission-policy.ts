import type * as admissionregistration from "../../gen/admissionregistration/v1.ts";
import { age, ageColumn, name, nameColumn, number, text } from "../../printers/column.ts";
import type { Rules } from "../model/kind.ts";
import { paramKindCell } from "./policy.ts";
import { matchDefaults } from "./webhook.ts";

export const mutatingAdmissionPolicy: Rules<admissionregistration.MutatingAdmissionPolicy> = {
  gate: "MutatingAdmissionPolicy",
  storageVersion: "v1beta1",
  storageVersionUntil: "1.37",
  unconditionalUpdate: false,
  allowUnqualifiedFinalizers: true,
  generation: ["spec"],
  defaults({ spec }) {
    spec.failurePolicy ??= "Fail";
    matchDefaults(spec.matchConstraints);
  },
  table: {
    columns: [nameColumn, number("Mutations"), text("ParamKind"), ageColumn],
    cells: (p) => [name(p), p.spec.mutations?.length ?? 0, paramKindCell(p.spec.paramKind), age(p)],
  },
};
