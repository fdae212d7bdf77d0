import type { MutatingAdmissionPolicy } from "../../../api/gen/admissionregistration/v1.ts";
import { checkStaticName } from "../../admission/model/reserved.ts";
import type { Strategy } from "../../registry/registry.ts";

export const mutatingAdmissionPolicy: Strategy<MutatingAdmissionPolicy> = {
  async validate(policy, old, _subresource, context, gates) {
    const { checkMutatingPolicy } = await import("../../admission/policies/check.ts");
    return [
      ...checkMutatingPolicy(policy, old, gates),
      ...checkStaticName(policy, old, context, gates),
    ];
  },
};
