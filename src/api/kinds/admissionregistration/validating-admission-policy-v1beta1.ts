import { validatingAdmissionPolicy } from "./validating-admission-policy.ts";

export const validatingAdmissionPolicyV1beta1: typeof validatingAdmissionPolicy = {
  ...validatingAdmissionPolicy,
  beta: { deprecatedSince: "1.31" },
};
