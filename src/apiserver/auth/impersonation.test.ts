import { expect, test } from "bun:test";
import type { Attributes, UserInfo } from "../model/request.ts";
import { Impersonation } from "./impersonation.ts";
import { forbiddenFor } from "./rbac.ts";

const ann: UserInfo = { name: "ann", groups: [] };
const agent: UserInfo = {
  name: "system:serviceaccount:ns:agent",
  groups: [],
  extra: { "authentication.kubernetes.io/node-name": ["n1"] },
};

const textOf = ({ verb, resource: r }: Attributes) =>
  [verb, r?.resource, r?.subresource, r?.name].filter(Boolean).join(" ");

/** The groups and the constraint with which a user may list pods as another, or the refusal. */
async function attempt(
  user: UserInfo,
  wanted: Partial<UserInfo>,
  allowed: readonly string[],
  isConstrained = true,
): Promise<string> {
  const check = (attributes: Attributes) => {
    if (!allowed.includes(textOf(attributes))) throw forbiddenFor(attributes);
  };
  const request = {
    user,
    verb: "list",
    path: "",
    resource: { group: "", version: "v1", resource: "pods" },
  };
  return new Impersonation(check, isConstrained)
    .authorize(request, { name: "bob", groups: [], ...wanted })
    .then(
      ({ user, constraint = "unconstrained" }) => `${constraint} ${user.groups}`,
      (error: Error) => error.message,
    );
}

const asBob = ["impersonate-on:user-info:list pods", "impersonate:user-info users bob"];

test("constrained impersonation needs a permission for the request and one for the identity", async () => {
  expect(await attempt(ann, {}, asBob)).toBe("impersonate:user-info system:authenticated");
  expect(await attempt(ann, {}, asBob.slice(1))).toContain(
    'cannot impersonate-on:user-info:list resource "pods"',
  );
  expect(await attempt(ann, {}, asBob.slice(0, 1))).toContain(
    'cannot impersonate:user-info resource "users" in API group "authentication.k8s.io"',
  );
  expect(await attempt(ann, { uid: "1" }, asBob)).toContain('resource "uids"');
  expect(await attempt(ann, {}, asBob, false)).toContain(
    'cannot impersonate resource "users" in API group ""',
  );
});

test("the verb impersonate works with and without the gate", async () => {
  for (const isConstrained of [true, false])
    expect(
      await attempt(
        ann,
        { groups: ["system:masters"] },
        ["impersonate users bob", "impersonate groups system:masters"],
        isConstrained,
      ),
    ).toBe("unconstrained system:masters,system:authenticated");
});

test("a constrained permission never gives system:masters or malformed extras", async () => {
  const all = [...asBob, "impersonate:user-info groups *", "impersonate:user-info userextras * *"];
  const many = ["a", "b", "c", "d"];
  expect(await attempt(ann, { groups: many, extra: { "example.com/a": many } }, all)).toBe(
    "impersonate:user-info a,b,c,d,system:authenticated",
  );
  expect(await attempt(ann, { groups: [...many, "system:masters"] }, all)).toContain(
    "impersonating the system:masters group is not allowed",
  );
  expect(await attempt(ann, { extra: { scopes: many } }, all)).toContain(
    "impersonating an invalid key in extra is not allowed",
  );
});

test("service accounts and nodes have modes of their own, and get their fixed groups", async () => {
  const account = { name: "system:serviceaccount:ns:app" };
  const asAccount = [
    "impersonate-on:serviceaccount:list pods",
    "impersonate:serviceaccount serviceaccounts app",
  ];
  expect(await attempt(ann, account, asAccount)).toBe(
    "impersonate:serviceaccount system:serviceaccounts,system:serviceaccounts:ns,system:authenticated",
  );
  expect(await attempt(ann, { ...account, groups: ["a"] }, asAccount)).toContain(
    'cannot impersonate resource "serviceaccounts"',
  );
  const asNode = ["impersonate-on:arbitrary-node:list pods", "impersonate:arbitrary-node nodes n2"];
  expect(await attempt(ann, { name: "system:node:n2" }, asNode)).toBe(
    "impersonate:arbitrary-node system:nodes,system:authenticated",
  );
});

test("associated-node allows a pod only the node that it runs on", async () => {
  const asOwnNode = [
    "impersonate-on:associated-node:list pods",
    "impersonate:associated-node nodes *",
  ];
  expect(await attempt(agent, { name: "system:node:n1" }, asOwnNode)).toBe(
    "impersonate:associated-node system:nodes,system:authenticated",
  );
  expect(await attempt(agent, { name: "system:node:n2" }, asOwnNode)).toContain(
    "cannot impersonate-on:arbitrary-node:list",
  );
  expect(await attempt({ ...agent, name: "ann" }, { name: "system:node:n1" }, asOwnNode)).toContain(
    "cannot",
  );
});
