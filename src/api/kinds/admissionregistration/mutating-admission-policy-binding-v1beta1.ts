export { mutatingAdmissionPolicyBinding as mutatingAdmissionPolicyBindingV1beta1 } from "./mutating-admission-policy-binding.ts";
