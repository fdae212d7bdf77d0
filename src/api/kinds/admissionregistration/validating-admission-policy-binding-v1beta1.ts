import { validatingAdmissionPolicyBinding } from "./validating-admission-policy-binding.ts";

export const validatingAdmissionPolicyBindingV1beta1: typeof validatingAdmissionPolicyBinding = {
  ...validatingAdmissionPolicyBinding,
  beta: { deprecatedSince: "1.31" },
};
