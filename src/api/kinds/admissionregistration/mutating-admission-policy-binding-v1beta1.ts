import { mutatingAdmissionPolicyBinding } from "./mutating-admission-policy-binding.ts";

export const mutatingAdmissionPolicyBindingV1beta1: typeof mutatingAdmissionPolicyBinding = {
  ...mutatingAdmissionPolicyBinding,
  replaced: { deprecatedSince: "1.37", namesReplacement: true },
};
