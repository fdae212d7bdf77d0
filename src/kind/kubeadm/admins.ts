// kubeadm's administrators are not in system:masters: they get their permissions through RBAC.

import { builtin } from "../../client/resources.ts";
import type { AddonObject } from "../../cluster/addons/objects.ts";

/** The group of the administrator in admin.conf. */
export const ADMINS = "kubeadm:cluster-admins";

const RBAC = "rbac.authorization.k8s.io";

export const adminBinding: AddonObject = {
  target: { ...builtin("rbac.authorization.k8s.io/v1/ClusterRoleBinding"), name: ADMINS },
  object: {
    metadata: { name: ADMINS },
    roleRef: { apiGroup: RBAC, kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ apiGroup: RBAC, kind: "Group", name: ADMINS }],
  },
};
