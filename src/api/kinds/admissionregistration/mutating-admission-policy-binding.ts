import type * as admissionregistration from "../../gen/admissionregistration/v1.ts";
import type { Rules } from "../model/kind.ts";
import { bindingTable } from "./policy.ts";
import { matchDefaults } from "./webhook.ts";

export const mutatingAdmissionPolicyBinding: Rules<admissionregistration.MutatingAdmissionPolicyBinding> =
  {
    gate: "MutatingAdmissionPolicy",
    storageVersion: "v1beta1",
    storageVersionUntil: "1.37",
    unconditionalUpdate: false,
    allowUnqualifiedFinalizers: true,
    generation: ["spec"],
    defaults: ({ spec }) => matchDefaults(spec.matchResources),
    table: bindingTable,
  };
