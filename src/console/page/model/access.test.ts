import { expect, test } from "bun:test";
import { allows, describeDenial, mayList, type Rules } from "./access.ts";
import type { Kind } from "./kind.ts";

const deployments = { group: "apps", plural: "deployments" } as Kind;
const rule = { verbs: ["list"], apiGroups: ["apps"], resources: ["deployments"] };

test.each<[Rules, boolean]>([
  [{ resourceRules: [rule] }, true],
  [{ resourceRules: [{ verbs: ["*"], apiGroups: ["*"], resources: ["*"] }] }, true],
  [{ resourceRules: [{ ...rule, verbs: ["get"] }] }, false],
  [{ resourceRules: [{ ...rule, apiGroups: [""] }] }, false],
  [{ resourceRules: [{ ...rule, resourceNames: ["web"] }] }, false],
  [{}, false],
  [{ incomplete: true }, true],
])("the rules %j allow listing Deployments: %p", (rules, isAllowed) => {
  expect(mayList(rules, deployments)).toBe(isAllowed);
});

test("a rule allows only its own verb, resource and names", () => {
  const rules = { resourceRules: [{ ...rule, verbs: ["get"], resourceNames: ["web"] }] };
  expect([
    allows(rules, "get", deployments, "web"),
    allows(rules, "get", deployments, "db"),
    allows(rules, "delete", deployments, "web"),
    allows(rules, "get", { ...deployments, plural: "daemonsets" }, "web"),
  ]).toEqual([true, false, false, false]);
});

test.each([
  [
    'pods is forbidden: User "ann" cannot list resource "pods" in API group "" in the namespace "a"',
    "You may not list pods in a.",
  ],
  [
    'nodes "n" is forbidden: User "ann" cannot get resource "nodes" in API group "" at the cluster scope',
    "You may not get nodes in the whole cluster.",
  ],
  ['User "ann" cannot delete resource "pods" in API group "" in the namespace "a"', undefined],
  ['pods "p" is forbidden: exceeded quota', undefined],
])("the message %p becomes %p", (message, text) => {
  expect(describeDenial(message)).toBe(text);
});
