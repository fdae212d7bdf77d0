// The bootstrap Roles and RoleBindings.

import type * as rbac from "../../../api/gen/rbac/v1.ts";
import { AGENT_GROUP, JOIN_GROUP, settingsConfigMap } from "../../../api/rules/node-join.ts";
import { eventsRule, READ, rule } from "../../../api/rules/rbac.ts";
import { existsIn, type KubernetesVersion } from "../../../api/version.ts";

export interface NamespacedRole {
  readonly namespace: string;
  readonly name: string;
  readonly rules: readonly rbac.PolicyRule[];
  /** The name of the RoleBinding. Defaults to the name of the Role. */
  readonly binding?: string;
  readonly users?: readonly string[];
  readonly groups?: readonly string[];
  /** Service accounts of kube-system. */
  readonly serviceAccounts?: readonly string[];
}

const LEASE_VERBS = "get list watch create update";
const leaseRules = [
  rule(LEASE_VERBS, "coordination.k8s.io", "leases"),
  rule(LEASE_VERBS, "coordination.k8s.io", "leasecandidates"),
];

/** Until 1.35, upstream also grants what locks in ConfigMaps needed. */
function leaderElectionRules(version: KubernetesVersion, lock: string): rbac.PolicyRule[] {
  if (!existsIn(version, { until: "1.35" })) return leaseRules;
  return [
    rule("watch", "core", "configmaps"),
    rule("get update", "core", "configmaps", lock),
    ...leaseRules,
  ];
}

const [controllerManager, scheduler] = ["system:kube-controller-manager", "system:kube-scheduler"];

export const namespacedRoles = (version: KubernetesVersion): readonly NamespacedRole[] => [
  {
    namespace: "kube-public",
    name: "system:controller:bootstrap-signer",
    rules: [
      rule(READ, "core", "configmaps"),
      rule("update", "core", "configmaps", "cluster-info"),
      eventsRule,
    ],
    serviceAccounts: ["bootstrap-signer"],
  },
  // Lets aggregated API servers read the authentication configuration.
  {
    namespace: "kube-system",
    name: "extension-apiserver-authentication-reader",
    rules: [rule(READ, "core", "configmaps", "extension-apiserver-authentication")],
    binding: "system::extension-apiserver-authentication-reader",
    users: [controllerManager, scheduler],
  },
  // CoreDNS mounts its ConfigMap, but kubun's DNS server runs on the node and watches it.
  {
    namespace: "kube-system",
    name: "system:coredns",
    rules: [rule("list watch", "core", "configmaps", "coredns coredns-custom"), eventsRule],
    users: ["system:coredns"],
  },
  {
    namespace: settingsConfigMap.namespace,
    name: "system:kubun-settings-reader",
    rules: [
      rule(READ, "core", "configmaps", `${settingsConfigMap.name} kubun-control-planes kindnet`),
    ],
    groups: [AGENT_GROUP, JOIN_GROUP],
  },
  {
    namespace: "kube-system",
    name: "system::leader-locking-kube-controller-manager",
    rules: leaderElectionRules(version, "kube-controller-manager"),
    users: [controllerManager],
    serviceAccounts: ["kube-controller-manager", "leader-election-controller"],
  },
  {
    namespace: "kube-system",
    name: "system::leader-locking-kube-scheduler",
    rules: leaderElectionRules(version, "kube-scheduler"),
    users: [scheduler],
    serviceAccounts: ["kube-scheduler"],
  },
  {
    namespace: "kube-system",
    name: "system:controller:bootstrap-signer",
    rules: [rule(READ, "core", "secrets")],
    serviceAccounts: ["bootstrap-signer"],
  },
  {
    namespace: "kube-system",
    name: "system:controller:cloud-provider",
    rules: [rule("get list watch create", "core", "configmaps")],
    serviceAccounts: ["cloud-provider"],
  },
  {
    namespace: "kube-system",
    name: "system:controller:token-cleaner",
    rules: [rule("get list watch delete", "core", "secrets"), eventsRule],
    serviceAccounts: ["token-cleaner"],
  },
];
