import type { ValidatingAdmissionPolicy } from "../../../api/gen/admissionregistration/v1.ts";
import { checkStaticName } from "../../admission/model/reserved.ts";
import type { Strategy } from "../../registry/registry.ts";
import { authorizeParamKind } from "./param-access.ts";

export const validatingAdmissionPolicy: Strategy<ValidatingAdmissionPolicy> = {
  authorizeWrite: authorizeParamKind,
  // Loaded lazily, because most clusters have no policies.
  async validate(policy, old, subresource, context, gates) {
    if (subresource === "status") return [];
    const { checkPolicy } = await import("../../admission/policies/check.ts");
    return [...checkPolicy(policy, old, gates), ...checkStaticName(policy, old, context, gates)];
  },
};
