import type * as rbac from "../../../api/gen/rbac/v1.ts";
import { guardRoles } from "../../auth/escalation.ts";
import type { Strategy } from "../../registry/registry.ts";

export const role: Strategy<rbac.Role> = {
  authorizeWrite: guardRoles("roles"),
};
