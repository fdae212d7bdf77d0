export { mutatingAdmissionPolicy as mutatingAdmissionPolicyV1beta1 } from "./mutating-admission-policy.ts";
