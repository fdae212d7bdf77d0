// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

/** Allows verbs on resources, or on other paths. */
export interface PolicyRule {
  /** The allowed actions, such as get, list, watch, create, update, patch, delete and deletecollection. "*" allows all. */
  verbs: string[];
  /** The API groups of the resources, such as apps. "" is the core group, which has pods and Services, and "*" matches all groups. */
  apiGroups?: string[];
  /** The resources, by their lowercase plural names, such as pods. A subresource needs its own entry, such as pods/log or pods/exec. "*" matches all. */
  resources?: string[];
  /** Restricts the rule to objects with these names. It then allows only requests that have one of them in their URL: a create by server-side apply, but not by POST, and a list or watch that selects metadata.name. If empty, all objects match. */
  resourceNames?: string[];
  /** URL paths that are not resources, such as /metrics. A final * matches any suffix. They take effect only in a ClusterRole that a ClusterRoleBinding grants. */
  nonResourceURLs?: string[];
}

/** A user, group or ServiceAccount that a binding applies to. */
export interface Subject {
  /** The kind of subject: User, Group or ServiceAccount. */
  kind: string;
  /** The API group of the subject's kind. Defaults to rbac.authorization.k8s.io for User and Group, and must be empty for ServiceAccount. */
  apiGroup?: string;
  /** The name of the user, group or ServiceAccount. Users and groups are not objects: their names come from authentication. */
  name: string;
  /** The namespace of a ServiceAccount. Required in a ClusterRoleBinding. In a RoleBinding, it defaults to the binding's namespace. */
  namespace?: string;
}

/** The role that a binding grants. */
export interface RoleRef {
  /** The API group of the role. Defaults to "rbac.authorization.k8s.io". */
  apiGroup: string;
  /** The kind of role: Role or ClusterRole. */
  kind: string;
  /** The name of the role. The binding grants nothing while the role does not exist. */
  name: string;
}

/** Permissions within one namespace, granted by RoleBindings. */
export interface Role {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The permissions that the role grants in its namespace. Permissions are additive: there are no deny rules. */
  rules?: PolicyRule[] | null;
}

/** Grants a role's permissions within one namespace. */
export interface RoleBinding {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The users, groups and ServiceAccounts that get the role's permissions in this namespace. */
  subjects?: Subject[];
  /** The role to grant: a Role in this namespace, or a ClusterRole, whose rules then apply only in this namespace. To grant another role, replace the binding. Immutable. */
  roleRef: RoleRef;
}

/** A list of RoleBinding objects. */
export interface RoleBindingList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: RoleBinding[];
}

/** A list of Role objects. */
export interface RoleList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Role[];
}

/** Permissions that a ClusterRoleBinding grants everywhere, or a RoleBinding in one namespace. */
export interface ClusterRole {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The permissions that the role grants: everywhere through a ClusterRoleBinding, or in one namespace through a RoleBinding. Permissions are additive: there are no deny rules. */
  rules?: PolicyRule[] | null;
  /** If set, a controller overwrites rules with those of other ClusterRoles. */
  aggregationRule?: AggregationRule;
}

/** Builds a ClusterRole from others. */
export interface AggregationRule {
  /** The rules of every ClusterRole that matches one of these are included. */
  clusterRoleSelectors?: metaV1.LabelSelector[];
}

/** Grants a ClusterRole's permissions in the whole cluster. */
export interface ClusterRoleBinding {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The users, groups and ServiceAccounts that get the role's permissions in all namespaces and on cluster-scoped resources. */
  subjects?: Subject[];
  /** The ClusterRole to grant. To grant another role, replace the binding. Immutable. */
  roleRef: RoleRef;
}

/** A list of ClusterRoleBinding objects. */
export interface ClusterRoleBindingList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ClusterRoleBinding[];
}

/** A list of ClusterRole objects. */
export interface ClusterRoleList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ClusterRole[];
}
