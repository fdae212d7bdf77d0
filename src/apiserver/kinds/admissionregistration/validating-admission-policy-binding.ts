import type { ValidatingAdmissionPolicyBinding } from "../../../api/gen/admissionregistration/v1.ts";
import { checkStaticName } from "../../admission/model/reserved.ts";
import type { Strategy } from "../../registry/registry.ts";
import { authorizeParamRef } from "./param-access.ts";

export const validatingAdmissionPolicyBinding: Strategy<ValidatingAdmissionPolicyBinding> = {
  authorizeWrite: authorizeParamRef("validatingadmissionpolicies"),
  async validate(binding, old, _subresource, context, gates) {
    const { checkBinding } = await import("../../admission/policies/check.ts");
    return [...checkBinding(binding), ...checkStaticName(binding, old, context, gates)];
  },
};
