import type * as rbac from "../../../api/gen/rbac/v1.ts";
import { guardBindings } from "../../auth/escalation.ts";
import type { Strategy } from "../../registry/registry.ts";

export const roleBinding: Strategy<rbac.RoleBinding> = {
  authorizeWrite: guardBindings("rolebindings"),
};
