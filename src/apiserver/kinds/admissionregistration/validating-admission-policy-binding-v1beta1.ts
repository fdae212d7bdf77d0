export { validatingAdmissionPolicyBinding as validatingAdmissionPolicyBindingV1beta1 } from "./validating-admission-policy-binding.ts";
