import type { MutatingAdmissionPolicyBinding } from "../../../api/gen/admissionregistration/v1.ts";
import { checkStaticName } from "../../admission/model/reserved.ts";
import type { Strategy } from "../../registry/registry.ts";
import { authorizeParamRef } from "./param-access.ts";

export const mutatingAdmissionPolicyBinding: Strategy<MutatingAdmissionPolicyBinding> = {
  authorizeWrite: authorizeParamRef("mutatingadmissionpolicies"),
  async validate(binding, old, _subresource, context, gates) {
    const { checkMutatingBinding } = await import("../../admission/policies/check.ts");
    return [...checkMutatingBinding(binding), ...checkStaticName(binding, old, context, gates)];
  },
};
