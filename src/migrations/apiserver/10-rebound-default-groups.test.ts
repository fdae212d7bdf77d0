import { expect, test } from "bun:test";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { AUTOUPDATE } from "../../apiserver/auth/reconcile.ts";
import { migrated } from "./testing.ts";

const RBAC = "rbac.authorization.k8s.io";
const BINDING = "system:basic-user";
const EVERYONE = "system:authenticated";

test.each<[string, string, string, string[], string[], string?]>([
  ["loses the group that was appended", "view", "true", ["staff", EVERYONE], ["staff"]],
  ["loses it also after a later addition", "view", "true", ["a", EVERYONE, "b"], ["a", "b"]],
  ["keeps it with the default role", BINDING, "true", ["a", EVERYONE], ["a", EVERYONE]],
  ["keeps it if it had opted out", "view", "false", ["a", EVERYONE], ["a", EVERYONE]],
  ["keeps it in the first place", "view", "true", [EVERYONE, "a"], [EVERYONE, "a"]],
  ["keeps a user of that name", "view", "true", ["a", EVERYONE], ["a", EVERYONE], "User"],
  ["keeps it as the only subject", "narrower", "true", [EVERYONE], [EVERYONE]],
])("a default binding %s", async (...[, role, autoUpdate, groups, expected, kind = "Group"]) => {
  const key = `clusterrolebindings/${BINDING}`;
  const after = await migrated<rbac.ClusterRoleBinding>({
    [key]: {
      apiVersion: `${RBAC}/v1`,
      kind: "ClusterRoleBinding",
      metadata: { name: BINDING, annotations: { [AUTOUPDATE]: autoUpdate } },
      roleRef: { apiGroup: RBAC, kind: "ClusterRole", name: role },
      subjects: groups.map((name) => ({ apiGroup: RBAC, kind, name })),
    },
  });
  expect(after[key]!.subjects!.map(({ name }) => name)).toEqual(expected);
});

test("a default binding without subjects stays", async () => {
  const stored = {
    [`clusterrolebindings/${BINDING}`]: {
      kind: "ClusterRoleBinding",
      metadata: { name: BINDING, annotations: { [AUTOUPDATE]: "true" } },
      roleRef: { name: "view" },
    },
  };
  expect(await migrated<object>(stored)).toEqual(stored);
});
