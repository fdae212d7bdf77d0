import { expect, test } from "bun:test";
import type { Decision } from "../model/request.ts";
import { type AuthorizationMode, apiServerOptions } from "../model/settings.ts";
import { UnionAuthorizer } from "./modes.ts";
import { NodeAuthorizer } from "./node.ts";
import { RbacAuthorizer } from "./rbac.ts";

const services = { verbs: ["get"], apiGroups: [""], resources: ["services"] };
const none = () => undefined;
const node = new NodeAuthorizer(
  {
    podsOn: () => [],
    pod: none,
    volume: none,
    volumes: () => [],
    attachment: none,
    certificateRequest: () => undefined,
    slice: none,
  },
  [services],
);
const subject = { kind: "User", name: "jane" };
const rbac = new RbacAuthorizer({
  clusterRole: () => ({ metadata: { name: "reader" }, rules: [services] }),
  role: none,
  generation: () => 0,
  clusterRoleBindings: () => [
    {
      metadata: { name: "b" },
      roleRef: { apiGroup: "", kind: "ClusterRole", name: "reader" },
      subjects: [subject],
    },
  ],
  roleBindings: () => [],
});

const users = {
  jane: { name: "jane", groups: [] },
  node: { name: "system:node:one", groups: ["system:nodes"] },
  root: { name: "root", groups: ["system:masters"] },
};
const ask = (user: keyof typeof users, resource: string, ...modes: AuthorizationMode[]) =>
  new UnionAuthorizer(modes, node, rbac).authorize({
    user: users[user],
    verb: "get",
    path: "",
    resource: { group: "", version: "v1", resource },
  }) as Decision;

test("each mode allows its own users, and system:masters needs none", () => {
  expect(ask("jane", "services", "Node", "RBAC").allowed).toBe(true);
  expect(ask("jane", "services", "Node").allowed).toBe(false);
  expect(ask("node", "services", "Node", "RBAC").allowed).toBe(true);
  expect(ask("node", "services", "RBAC").allowed).toBe(false);
  expect(ask("node", "secrets", "Node", "AlwaysAllow").allowed).toBe(true);
  expect(ask("root", "secrets", "Node").allowed).toBe(true);
  expect(ask("node", "secrets", "Node", "RBAC").reason).toBe(
    "can only read namespaced object of this type",
  );
});

test("a node's rules review is marked incomplete", () => {
  const modes = new UnionAuthorizer(["Node", "RBAC"], node, rbac);
  expect(modes.rulesFor(users.jane, "default")).toEqual({
    resourceRules: [services],
    nonResourceRules: [],
    incomplete: false,
  });
  expect(modes.rulesFor(users.node, "default")).toMatchObject({
    resourceRules: [],
    incomplete: true,
  });
});

test("--authorization-mode takes each mode once", () => {
  const { parse } = apiServerOptions.authorizationModes;
  expect(parse("Node,RBAC")).toEqual(["Node", "RBAC"]);
  expect(() => parse("RBAC,RBAC")).toThrow('"RBAC" is specified more than once');
  expect(() => parse("ABAC")).toThrow('"ABAC" must be one of Node, RBAC, AlwaysAllow');
  expect(() => parse("")).toThrow("at least one mode");
});
