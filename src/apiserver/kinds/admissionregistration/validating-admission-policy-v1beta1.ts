export { validatingAdmissionPolicy as validatingAdmissionPolicyV1beta1 } from "./validating-admission-policy.ts";
