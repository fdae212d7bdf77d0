import type * as rbac from "../../gen/rbac/v1.ts";
import { pathSegment } from "../../names.ts";
import type { Rules } from "../model/kind.ts";
import { binding, bindingDefaults, bindingTable } from "./shared.ts";

export const roleBinding: Rules<rbac.RoleBinding> = {
  createOnUpdate: true,
  nameErrors: pathSegment,
  defaults: bindingDefaults,
  validate: binding(true, "Role", "ClusterRole"),
  table: bindingTable,
};
