import type * as rbac from "../../../api/gen/rbac/v1.ts";
import { guardRoles } from "../../auth/escalation.ts";
import type { Strategy } from "../../registry/registry.ts";

export const clusterRole: Strategy<rbac.ClusterRole> = {
  authorizeWrite: guardRoles("clusterroles"),
};
