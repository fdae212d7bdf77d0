// Gives each Team a namespace with a quota, in which its members can edit. It has two versions, and
// webhooks for rules that depend on the user.
import { builtin, customResource, type ObjectOf, type Operator } from "kubun/client";
import * as z from "zod";

const common = {
  group: "example.com",
  kind: "Team",
  plural: "teams",
  scope: "Cluster" as const,
  status: z.object({ namespace: z.string().optional() }),
};
const pods = z.int().min(1).default(10);

export const teamsV1alpha1 = customResource({
  ...common,
  version: "v1alpha1",
  spec: z.object({ owner: z.string().min(1), pods }),
});

export const teams = customResource({
  ...common,
  version: "v1",
  spec: z.object({ members: z.array(z.string().min(1)).default([]), pods }),
  additionalPrinterColumns: [
    { name: "Members", type: "string", jsonPath: ".spec.members" },
    { name: "Namespace", type: "string", jsonPath: ".status.namespace" },
  ],
  previous: {
    of: teamsV1alpha1,
    up: ({ spec: { owner, pods } }) => ({ spec: { members: [owner], pods } }),
    down: ({ spec: { members, pods } }) => ({ spec: { owner: members[0] ?? "nobody", pods } }),
  },
});

const namespaces = builtin("v1/Namespace");
const quotas = builtin("v1/ResourceQuota");
const bindings = builtin("rbac.authorization.k8s.io/v1/RoleBinding");
const apiGroup = "rbac.authorization.k8s.io";

export const teamOperator: Operator<ObjectOf<typeof teams>> = {
  of: teams,
  owns: [namespaces, quotas, bindings],
  // Lets it grant `edit` without having all of those permissions.
  permissions: [
    { of: builtin("rbac.authorization.k8s.io/v1/ClusterRole"), verbs: ["bind"], names: ["edit"] },
  ],
  generationChangesOnly: true,

  default({ spec }, { user }) {
    if (spec.members.length === 0 && user.username) spec.members = [user.username];
  },

  validate(_, { old, user: { username = "", groups = [] } }) {
    if (!old || old.spec.members.includes(username) || groups.includes("system:masters")) return;
    return `only its members may change it: ${old.spec.members.join(", ")}`;
  },

  async reconcile(team, { client }) {
    const { name, resourceVersion } = team.metadata;
    const namespace = `team-${name}`;
    const metadata = { name: "team", namespace };
    const owned = { owner: team };
    await client.apply(namespaces, { metadata: { name: namespace } }, owned);
    await client.apply(quotas, { metadata, spec: { hard: { pods: `${team.spec.pods}` } } }, owned);
    const subjects = team.spec.members.map((member) => ({ apiGroup, kind: "User", name: member }));
    const roleRef = { apiGroup, kind: "ClusterRole", name: "edit" };
    await client.apply(bindings, { metadata, roleRef, subjects }, owned);
    const report = { metadata: { name, resourceVersion }, status: { namespace } };
    await client.apply(teams, report, { subresource: "status" });
  },
};
