// What the guards ask of the authorizer, and their limits. escalation.test.ts tests them in a server.
import { describe, expect, mock, test } from "bun:test";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import type { RequestContext } from "../model/request.ts";
import { type EscalationOptions, guardBindings, guardRoles } from "./escalation.ts";

const GROUP = "rbac.authorization.k8s.io";
const user = { name: "jane", groups: [] };
const context: RequestContext = { user };
const allResources = { verbs: ["*"], apiGroups: ["*"], resources: ["*"] };
const allUrls = { verbs: ["*"], nonResourceURLs: ["*"] };

/** An authorizer for a user who holds these rules, but has neither escalate nor bind. */
const holding = (...rules: rbac.PolicyRule[]) => ({
  escalation: {
    allowed: mock<EscalationOptions["allowed"]>(async () => false),
    rulesFor: () => rules,
    getRole: mock<EscalationOptions["getRole"]>(async () => ({})),
  },
});

const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i}`);

describe("a role", () => {
  const write = (role: Partial<rbac.ClusterRole>, options: ReturnType<typeof holding>) =>
    guardRoles("clusterroles")({ object: { metadata: { name: "a" }, ...role }, context }, options);

  test("is checked for the escalate verb with the name in the URL, and its namespace", async () => {
    const options = holding();
    const object = { metadata: { name: "a", namespace: "team" } };
    await guardRoles("roles")({ object, name: "a", context }, options);
    await write({}, options);
    const request = { user, verb: "escalate", path: "" };
    const type = { group: GROUP, version: "*" };
    expect(options.escalation.allowed.mock.calls).toStrictEqual([
      [{ ...request, resource: { ...type, resource: "roles", name: "a", namespace: "team" } }],
      [{ ...request, resource: { ...type, resource: "clusterroles" } }],
    ]);
  });

  test("may have 20,000 combinations in all of its rules, and no more", async () => {
    const half = { verbs: names(100), apiGroups: [""], resources: names(100) };
    const one = { verbs: ["get"], nonResourceURLs: ["/healthz"] };
    const admin = holding(allResources, allUrls);
    await write({ rules: [half, half] }, admin);
    await expect(write({ rules: [half, one, half] }, admin)).rejects.toThrow(
      '"a" is forbidden: the rules grant more than 20000 combinations',
    );
  });

  test("is refused with at most 64 KiB of missing rules", async () => {
    const rule = { verbs: ["get"], apiGroups: [""], resources: ["x".repeat(100_000)] };
    const error = await write({ rules: [rule] }, holding()).catch((e: Error) => e);
    expect(error?.message.length).toBeWithin(64 * 1024, 65 * 1024);
  });

  test("with an aggregationRule needs all resources and all non-resource URLs", async () => {
    const role = { aggregationRule: { clusterRoleSelectors: [{}] } };
    for (const rule of [allResources, allUrls])
      await expect(write(role, holding(rule))).rejects.toThrow("must have cluster-admin");
    await write(role, holding(allResources, allUrls));
    await write({ aggregationRule: { clusterRoleSelectors: [] } }, holding());
  });

  test("of a member of system:masters is not checked", async () => {
    const options = holding();
    const object = { metadata: { name: "a" }, rules: [allResources] };
    const root = { user: { name: "root", groups: ["system:masters"] } };
    await guardRoles("clusterroles")({ object, context: root }, options);
    expect(options.escalation.allowed).not.toHaveBeenCalled();
  });
});

describe("a binding", () => {
  const write = (
    kind: string,
    namespace: string | undefined,
    options: ReturnType<typeof holding>,
  ) => {
    const roleRef = { apiGroup: GROUP, kind, name: "reader" };
    const object = { metadata: { name: "a", namespace }, roleRef };
    return guardBindings("rolebindings")({ object, context }, options);
  };

  test.each([
    ["Role", "team", "roles", "team"],
    ["ClusterRole", "team", "clusterroles", undefined],
    ["ClusterRole", undefined, "clusterroles", undefined],
  ] as const)(
    "of a %s in the namespace %p is checked for the bind verb there, and then by the role's rules",
    async (kind, namespace, resource, roleNamespace) => {
      const options = holding();
      await write(kind, namespace, options);
      const role = { group: GROUP, version: "*", resource, name: "reader" };
      expect(options.escalation.allowed.mock.calls).toStrictEqual([
        [{ user, verb: "bind", path: "", resource: namespace ? { ...role, namespace } : role }],
      ]);
      expect(options.escalation.getRole.mock.calls).toEqual([[resource, roleNamespace, "reader"]]);
    },
  );

  test("of an unknown kind of role is refused, whatever the authorizer allows", async () => {
    const options = holding(allResources, allUrls);
    options.escalation.allowed.mockReturnValue(true);
    await expect(write("Secret", "team", options)).rejects.toThrow(
      'unsupported role reference kind: "Secret"',
    );
  });
});
