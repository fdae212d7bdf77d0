import type { MutatingAdmissionPolicy } from "../../../api/gen/admissionregistration/v1.ts";
import { checkStaticName } from "../../admission/model/reserved.ts";
import type { Strategy } from "../../registry/registry.ts";
import { authorizeParamKind } from "./param-access.ts";

export const mutatingAdmissionPolicy: Strategy<MutatingAdmissionPolicy> = {
  authorizeWrite: authorizeParamKind,
  async validate(policy, old, _subresource, context, gates) {
    const { checkMutatingPolicy } = await import("../../admission/policies/check.ts");
    return [
      ...checkMutatingPolicy(policy, old, gates),
      ...checkStaticName(policy, old, context, gates),
    ];
  },
};
