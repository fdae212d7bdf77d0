// The bootstrap roles and bindings: upstream's from roles/
// (k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac/bootstrappolicy), and those of kubun's own
// components.

import type { FeatureGates } from "../../api/features/gates.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { aggregatedRules } from "../../api/rules/aggregation.ts";
import { AGENT_GROUP, JOIN_GROUP } from "../../api/rules/node-join.ts";
import {
  ALL,
  type ControllerRules,
  nonResourceRule,
  READ,
  type Rules,
  rule,
  WRITE,
} from "../../api/rules/rbac.ts";
import { uncoveredRules } from "./covers.ts";
import { AUTOUPDATE } from "./reconcile.ts";
import { rulesByVersion, TRUST_BUNDLE_READER } from "./roles/by-version.ts";
import { componentRoles } from "./roles/components.ts";
import { namespacedRoles } from "./roles/namespaced.ts";
import { userFacingRoles } from "./roles/user-facing.ts";

export const CONTROLLER_ROLE_PREFIX = "system:controller:";
const GROUP = "rbac.authorization.k8s.io";
const CALICO = "projectcalico.org crd.projectcalico.org";
const METRICS_READER = "system:aggregate-metrics-to-view";

/**
 * The RBAC rules for all nodes. The Node authorizer and NodeRestriction further limit each node to
 * its own objects.
 */
export const nodeRules = (gates: FeatureGates): readonly rbac.PolicyRule[] => [
  ...componentRoles["system:node"]!,
  ...(rulesByVersion(gates)["system:node"] ?? []),
];

/** The rules of kube-controller-manager's identity, to which those of its controllers are added. */
const controllerManagerRules: readonly rbac.PolicyRule[] = [
  rule(READ, "*", "*"),
  rule(
    WRITE,
    "core",
    "pods pods/status nodes nodes/status namespaces namespaces/finalize namespaces/status serviceaccounts secrets configmaps endpoints replicationcontrollers replicationcontrollers/status replicationcontrollers/finalizers persistentvolumes persistentvolumeclaims resourcequotas/status services/finalizers",
  ),
  rule("create", "core", "pods/eviction"),
  rule(WRITE, "apps batch", "*"),
  rule(WRITE, "discovery.k8s.io", "endpointslices endpointslices/restricted"),
  rule(WRITE, "policy", "poddisruptionbudgets/status"),
  rule(WRITE, "resource.k8s.io", "resourceclaims resourceclaims/status"),
  rule(WRITE, "storage.k8s.io", "volumeattachments"),
  // The garbage collector and the namespace controller must be able to update and delete objects of
  // any kind.
  rule("update patch delete deletecollection", "*", "*"),
  rule("escalate", GROUP, "clusterroles"),
  rule(ALL, "coordination.k8s.io", "leases"),
];

/** The rules for the components that run on a node beside the kubelet and kube-proxy. */
const nodeAgents: Rules = {
  // Flannel's manifest grants the same to its service account.
  "system:flannel": [rule(READ, "core", "nodes"), rule("patch", "core", "nodes/status")],
  "system:kubun-provisioner": [
    rule("get list watch create delete patch", "core", "persistentvolumes"),
    rule("get list watch", "core", "persistentvolumeclaims"),
    rule("patch", "core", "persistentvolumeclaims/status"),
    rule("get", "core", "nodes"),
    rule("get", "storage.k8s.io", "storageclasses"),
    rule("create patch", "core", "events"),
  ],
  // Felix reads every resource that a policy can select.
  "system:calico-node": [
    rule(READ, "core", "pods namespaces serviceaccounts services nodes"),
    rule("patch", "core", "nodes/status"),
    rule("list watch", "discovery.k8s.io", "endpointslices"),
    rule("list watch", "networking.k8s.io", "networkpolicies"),
    rule("list watch", "apiextensions.k8s.io", "customresourcedefinitions"),
    rule(READ, CALICO, "*"),
    rule(READ, "policy.networking.k8s.io", "clusternetworkpolicies"),
    rule(WRITE, CALICO, "ipamblocks blockaffinities ipamhandles caliconodestatuses/status"),
  ],
};

/** kubun's own roles, and its additions to upstream's. */
const kubunRoles: Rules = {
  ...nodeAgents,
  // NodeRestriction limits the agent's writes to its own Node and volumes.
  "system:kubun-agent": [
    ...componentRoles["system:node-proxier"]!,
    ...Object.values(nodeAgents).flat(),
    rule("list watch", "apps", "daemonsets", "kindnet"),
    nonResourceRule("/kubun/v1/tunnel"),
  ],
  "system:kubun-join": componentRoles["system:node-bootstrapper"]!,
  "system:coredns": [
    rule("list watch", "core", "endpoints services pods namespaces"),
    rule("list watch", "discovery.k8s.io", "endpointslices"),
  ],
  "system:calico-kube-controllers": [
    rule(READ, "core", "nodes namespaces services"),
    rule("update", "core", "services/status"),
    // With etcd as Calico's datastore, the controllers copy these to it.
    rule(READ, "core", "pods serviceaccounts"),
    rule("list watch", "networking.k8s.io", "networkpolicies"),
    rule("create patch update", "core", "events"),
    rule("list watch", "apiextensions.k8s.io", "customresourcedefinitions"),
    rule("get list watch create", CALICO, "kubecontrollersconfigurations"),
    rule("list watch create update delete", CALICO, "hostendpoints"),
    rule(READ, CALICO, "ippools ipreservations ipamconfigurations ipamconfigs"),
    rule(`${READ} create patch delete`, CALICO, "ipamblocks blockaffinities ipamhandles"),
    rule("create", "coordination.k8s.io", "leases"),
    rule("get update", "coordination.k8s.io", "leases", "calico-kube-controllers"),
    rule("delete", "coordination.k8s.io", "leases", "calico-on-etcd"),
  ],
  "system:kubun-gateway": [
    rule("list watch", "core", "services secrets namespaces pods nodes"),
    rule("create patch delete", "core", "services"),
    rule("list watch create patch", "discovery.k8s.io", "endpointslices"),
    rule("create patch update", "core", "events"),
    rule("list watch", "apiextensions.k8s.io", "customresourcedefinitions"),
    rule("list watch", "networking.k8s.io", "ingresses ingressclasses"),
    rule("update", "networking.k8s.io", "ingresses/status"),
    // For naming the policy that blocks a backend.
    rule("get", "core", "pods"),
    rule("list", "core", "serviceaccounts"),
    rule("list", "networking.k8s.io", "networkpolicies"),
    rule(
      "list",
      CALICO,
      "networkpolicies globalnetworkpolicies tiers networksets globalnetworksets",
    ),
    rule("list", "policy.networking.k8s.io", "clusternetworkpolicies"),
    rule("create", "coordination.k8s.io", "leases"),
    rule("get update", "coordination.k8s.io", "leases", "kubun-gateway"),
    rule(
      "list watch",
      "gateway.networking.k8s.io",
      "gatewayclasses gateways httproutes grpcroutes referencegrants",
    ),
    rule(
      "update",
      "gateway.networking.k8s.io",
      "gateways/status httproutes/status grpcroutes/status",
    ),
  ],
  "system:kube-controller-manager": controllerManagerRules,
  // metrics-server's manifest normally provides these rules.
  [METRICS_READER]: [rule(READ, "metrics.k8s.io", "nodes pods")],
};

/** The aggregated roles, each with the role that it aggregates into. */
const aggregated: readonly [name: string, partOf?: string][] = [
  ["view", "edit"],
  ["edit", "admin"],
  ["admin"],
];

const labelFor = (name: string) => ({ [`${GROUP}/aggregate-to-${name}`]: "true" });
const labelsOf = (name: string): Record<string, string> => {
  if (name === METRICS_READER) return labelFor("view");
  return name in userFacingRoles ? labelFor(name.slice("system:aggregate-to-".length)) : {};
};

const group = (name: string): rbac.Subject => ({ kind: "Group", apiGroup: GROUP, name });
const user = (name: string): rbac.Subject => ({ kind: "User", apiGroup: GROUP, name });
const account = (name: string): rbac.Subject => ({
  kind: "ServiceAccount",
  name,
  namespace: "kube-system",
});

const bindings: [role: string, ...subjects: rbac.Subject[]][] = [
  ["cluster-admin", group("system:masters")],
  ["system:discovery", group("system:authenticated")],
  ["system:basic-user", group("system:authenticated")],
  ["system:public-info-viewer", group("system:authenticated"), group("system:unauthenticated")],
  ["system:monitoring", group("system:monitoring")],
  ["system:service-account-issuer-discovery", group("system:serviceaccounts")],
  // The Node authorizer grants node permissions. Clusters without it add subjects here.
  ["system:node"],
  ["system:node-proxier", user("system:kube-proxy")],
  ["system:flannel", user("system:flannel")],
  ["system:calico-node", user("system:calico-node")],
  ["system:calico-kube-controllers", user("system:calico-kube-controllers")],
  ["system:kubun-provisioner", user("system:kubun-provisioner")],
  ["system:coredns", user("system:coredns")],
  ["system:kubun-gateway", user("system:kubun-gateway")],
  ["system:kubun-agent", group(AGENT_GROUP)],
  ["system:kubun-join", group(JOIN_GROUP)],
  [TRUST_BUNDLE_READER, group("system:serviceaccounts")],
  ["system:kube-dns", account("kube-dns")],
  ["system:kube-scheduler", user("system:kube-scheduler")],
  ["system:volume-scheduler", user("system:kube-scheduler")],
  ["system:kube-controller-manager", user("system:kube-controller-manager")],
];

const meta = (name: string, labels: Record<string, string> = {}) => ({
  name,
  labels: { "kubernetes.io/bootstrapping": "rbac-defaults", ...labels },
  annotations: { [AUTOUPDATE]: "true" },
});

const clusterRole = (
  name: string,
  rules: readonly rbac.PolicyRule[],
  labels = labelsOf(name),
): rbac.ClusterRole => ({
  apiVersion: `${GROUP}/v1`,
  kind: "ClusterRole",
  metadata: meta(name, labels),
  rules: [...rules],
});

function controllerRoles({ byServiceAccount, ofManager }: ControllerRules): Rules {
  const roles = Object.entries(byServiceAccount).map(([name, rules]) => [
    CONTROLLER_ROLE_PREFIX + name,
    rules,
  ]);
  const uncovered = ofManager.filter(
    (rule) => uncoveredRules(controllerManagerRules, [rule]).length > 0,
  );
  return { ...Object.fromEntries(roles), "system:kube-controller-manager": uncovered };
}

function clusterRoles(gates: FeatureGates, controllers: ControllerRules): rbac.ClusterRole[] {
  const tables = [
    componentRoles,
    userFacingRoles,
    kubunRoles,
    controllerRoles(controllers),
    rulesByVersion(gates),
  ];
  const names = new Set(tables.flatMap(Object.keys));
  const roles = [...names].map((name) =>
    clusterRole(
      name,
      tables.flatMap((table) => table[name] ?? []),
    ),
  );
  for (const [name, aggregatesTo] of aggregated) {
    const role = clusterRole(name, [], aggregatesTo ? labelFor(aggregatesTo) : {});
    role.aggregationRule = { clusterRoleSelectors: [{ matchLabels: labelFor(name) }] };
    // Aggregate now, so that the roles work before the controller runs.
    role.rules = aggregatedRules(role, roles);
    roles.push(role);
  }
  return roles;
}

const binding = (role: string, subjects: readonly rbac.Subject[]): KubeObject =>
  ({
    apiVersion: `${GROUP}/v1`,
    kind: "ClusterRoleBinding",
    metadata: meta(role),
    roleRef: { apiGroup: GROUP, kind: "ClusterRole", name: role },
    ...(subjects.length ? { subjects } : {}),
  }) as KubeObject;

const namespacedRbac = (gates: FeatureGates): KubeObject[] =>
  namespacedRoles(gates.version).flatMap(
    ({
      namespace,
      name,
      rules,
      binding: bindingName = name,
      users = [],
      groups = [],
      serviceAccounts = [],
    }) => [
      {
        apiVersion: `${GROUP}/v1`,
        kind: "Role",
        metadata: { ...meta(name), namespace },
        rules,
      } as KubeObject,
      {
        apiVersion: `${GROUP}/v1`,
        kind: "RoleBinding",
        metadata: { ...meta(bindingName), namespace },
        roleRef: { apiGroup: GROUP, kind: "Role", name },
        subjects: [...users.map(user), ...groups.map(group), ...serviceAccounts.map(account)],
      } as KubeObject,
    ],
  );

/** Builds the bootstrap roles and bindings from the tables above. */
export function bootstrapRbac(
  gates: FeatureGates,
  controllers: ControllerRules = { byServiceAccount: {}, ofManager: [] },
): KubeObject[] {
  const roles = clusterRoles(gates, controllers);
  const names = roles.map((role) => role.metadata.name!);
  return [
    ...roles,
    ...bindings
      .filter(([role]) => names.includes(role))
      .map(([role, ...subjects]) => binding(role, subjects)),
    ...names
      .filter((name) => name.startsWith(CONTROLLER_ROLE_PREFIX))
      .map((name) => binding(name, [account(name.slice(CONTROLLER_ROLE_PREFIX.length))])),
    ...namespacedRbac(gates),
  ];
}
