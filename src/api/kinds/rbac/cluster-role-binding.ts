import type * as rbac from "../../gen/rbac/v1.ts";
import { pathSegment } from "../../names.ts";
import type { Rules } from "../model/kind.ts";
import { bindingDefaults, bindingTable, bindingValidator } from "./shared.ts";

export const clusterRoleBinding: Rules<rbac.ClusterRoleBinding> = {
  createOnUpdate: true,
  nameErrors: pathSegment,
  defaults: bindingDefaults,
  validate: bindingValidator(false, "ClusterRole"),
  table: bindingTable,
};
