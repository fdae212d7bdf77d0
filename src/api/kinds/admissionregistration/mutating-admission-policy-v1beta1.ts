import { mutatingAdmissionPolicy } from "./mutating-admission-policy.ts";

export const mutatingAdmissionPolicyV1beta1: typeof mutatingAdmissionPolicy = {
  ...mutatingAdmissionPolicy,
  replaced: { deprecatedSince: "1.37", namesReplacement: true },
};
