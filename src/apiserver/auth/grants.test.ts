import { expect, test } from "bun:test";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import type { UserInfo } from "../model/request.ts";
import { type Grant, Grants } from "./grants.ts";

const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "view" };
const subjects: Record<string, rbac.Subject> = {
  user: { kind: "User", name: "jane" },
  again: { kind: "User", name: "jane" },
  group: { kind: "Group", name: "dev" },
  local: { kind: "ServiceAccount", name: "robot" },
  foreign: { kind: "ServiceAccount", name: "robot", namespace: "ci" },
};
const bindings = [
  { metadata: { name: "nobody" }, roleRef },
  ...Object.entries(subjects).map(([name, s]) => ({ metadata: { name }, roleRef, subjects: [s] })),
];

function bindingsOf(user: UserInfo, namespace?: string): string[] {
  const found: Grant[] = [];
  new Grants(bindings, namespace).collect(user, found);
  return found.map(({ binding }) => binding);
}

const account = (namespace: string, name: string): UserInfo => ({
  name: `system:serviceaccount:${namespace}:${name}`,
  groups: [],
});

test("a user has the grants of every binding to the user or to one of the user's groups", () => {
  expect(bindingsOf({ name: "jane", groups: ["ops", "dev"] })).toEqual(["user", "again", "group"]);
});

test("a subject is not mistaken for one of another kind with the same name", () => {
  expect(bindingsOf({ name: "dev", groups: ["jane", "robot"] }, "team")).toEqual([]);
  expect(bindingsOf({ name: "robot", groups: [] }, "team")).toEqual([]);
  expect(bindingsOf(account("team", "jane"), "team")).toEqual([]);
});

test("a ServiceAccount without a namespace is in that of its binding, if that has one", () => {
  expect(bindingsOf(account("team", "robot"), "team")).toEqual(["local"]);
  expect(bindingsOf(account("ci", "robot"), "team")).toEqual(["foreign"]);
  expect(bindingsOf(account("undefined", "robot"))).toEqual([]);
});
