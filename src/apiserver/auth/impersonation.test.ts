import { describe, expect, test } from "bun:test";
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

const listPods = (user: UserInfo): Attributes => ({
  user,
  verb: "list",
  path: "/api/v1/pods",
  resource: { group: "", version: "v1", resource: "pods" },
});

/** An authorizer that records its checks, and allows those that `allows` accepts. */
function recording(allows: (text: string) => boolean, isConstrained = true) {
  const checks: Attributes[] = [];
  const impersonation = new Impersonation(async (attributes) => {
    checks.push(attributes);
    if (!allows(textOf(attributes))) throw forbiddenFor(attributes);
  }, isConstrained);
  return { checks, impersonation };
}

describe("the authorizer", () => {
  const AUTHENTICATION = "authentication.k8s.io";
  const bob = { name: "bob", uid: "7", groups: ["a", "b"], extra: { "acme.io/k": ["x", "y"] } };
  const check = (verb: string, group: string, resource: string, name: string, more = {}) => ({
    user: ann,
    verb,
    path: "",
    resource: { group, version: "v1", resource, name, ...more },
  });
  const unversioned = (one: ReturnType<typeof check>) => ({
    ...one,
    resource: { ...one.resource, version: "" },
  });
  const checksOfBob = (verb: string, userGroup: string) => [
    check(verb, userGroup, "users", "bob"),
    check(verb, AUTHENTICATION, "uids", "7"),
    check(verb, userGroup, "groups", "a"),
    check(verb, userGroup, "groups", "b"),
    check(verb, AUTHENTICATION, "userextras", "x", { subresource: "acme.io/k" }),
    check(verb, AUTHENTICATION, "userextras", "y", { subresource: "acme.io/k" }),
  ];

  test("is asked for each part of the identity", async () => {
    const { checks, impersonation } = recording(() => true, false);
    expect(await impersonation.authorize(listPods(ann), bob)).toEqual({
      user: { ...bob, groups: ["a", "b", "system:authenticated"] },
    });
    const [user, uid, groupA, groupB, ...extra] = checksOfBob("impersonate", "");
    expect(checks).toEqual([...[user!, groupA!, groupB!].map(unversioned), ...extra, uid!]);
  });

  test("is also asked for the request, if the impersonation is constrained", async () => {
    const { checks, impersonation } = recording(() => true);
    await impersonation.authorize(listPods(ann), bob);
    expect(checks).toEqual([
      { ...listPods(ann), verb: "impersonate-on:user-info:list" },
      ...checksOfBob("impersonate:user-info", AUTHENTICATION),
    ]);
  });

  test.each(["users bob", "uids 7", "groups b", "userextras acme.io/k y"])(
    "refuses the whole identity by refusing %s",
    async (refused) => {
      const { impersonation } = recording((text) => !text.endsWith(refused));
      await expect(impersonation.authorize(listPods(ann), bob)).rejects.toThrow("is forbidden");
    },
  );

  test.each([
    ["system:serviceaccount:ns:app", "serviceaccounts", "app", { namespace: "ns" }],
    ["system:serviceaccount:n.s:app", "users", "system:serviceaccount:n.s:app", {}],
    ["system:serviceaccount:ns:App", "users", "system:serviceaccount:ns:App", {}],
    ["system:serviceaccount:Ns:App", "users", "system:serviceaccount:Ns:App", {}],
    ["system:serviceaccount:ns:app:x", "users", "system:serviceaccount:ns:app:x", {}],
    ["system:node:n1", "users", "system:node:n1", {}],
  ])("is asked for %s as one of the %s", async (username, resource, name, more) => {
    const { checks, impersonation } = recording(() => true, false);
    await impersonation.authorize(listPods(ann), { name: username, groups: [] });
    expect(checks).toEqual([unversioned(check("impersonate", "", resource, name, more))]);
  });

  test("sees only the sorted keys of a pod's extras for associated-node", async () => {
    const { checks, impersonation } = recording(() => true);
    const requester = { ...agent, extra: { ...agent.extra, "acme.io/k": ["x"] } };
    await impersonation.authorize(listPods(requester), { name: "system:node:n1", groups: [] });
    const keys = ["acme.io/k", "authentication.kubernetes.io/node-name"];
    const user = { ...agent, extra: { "authentication.kubernetes.io/associated-node-keys": keys } };
    expect(checks.map((attributes) => attributes.user)).toEqual([user, user]);
  });

  test("is asked first in the mode that last allowed the same user", async () => {
    const { checks, impersonation } = recording((text) => text.startsWith("impersonate "));
    for (const user of [ann, ann, agent])
      await impersonation.authorize(listPods(user), { name: "bob", groups: [] });
    const both = ["impersonate-on:user-info:list", "impersonate"];
    expect(checks.map(({ verb }) => verb)).toEqual([...both, "impersonate", ...both]);
  });

  test("is asked again for each request, and in the other modes too", async () => {
    let allowed = ["impersonate users bob"];
    const { impersonation } = recording((text) => allowed.includes(text));
    const authorize = () => impersonation.authorize(listPods(ann), { name: "bob", groups: [] });
    await authorize();
    allowed = asBob;
    expect((await authorize()).constraint).toBe("impersonate:user-info");
    allowed = [];
    await expect(authorize()).rejects.toThrow("is forbidden");
  });

  test.each(["impersonate:user-info users bob", "impersonate:user-info groups *"])(
    "ends the attempt by failing at %j",
    async (failing) => {
      const { impersonation } = recording((text) => {
        if (text === failing) throw new Error("broken");
        return true;
      });
      const wanted = { name: "bob", groups: ["a", "b", "c", "d"] };
      await expect(impersonation.authorize(listPods(ann), wanted)).rejects.toThrow("broken");
    },
  );
});

describe("the mode", () => {
  const node = { name: "system:node:n1" };
  const account = { name: "system:serviceaccount:ns:app" };
  const onTwoNodes = {
    ...agent,
    extra: { "authentication.kubernetes.io/node-name": ["n1", "n2"] },
  };

  test.each<[Partial<UserInfo>, UserInfo, string[]]>([
    [node, agent, ["associated-node", "arbitrary-node"]],
    [node, onTwoNodes, ["arbitrary-node"]],
    [node, { ...agent, extra: undefined }, ["arbitrary-node"]],
    [node, { ...agent, name: "ann" }, ["arbitrary-node"]],
    [{ ...node, uid: "7" }, agent, []],
    [{ ...node, groups: ["a"] }, agent, []],
    [{ ...node, extra: { "acme.io/k": ["x"] } }, agent, []],
    [account, agent, ["serviceaccount"]],
    [{ ...account, uid: "7" }, agent, []],
    [{ name: "bob" }, agent, ["user-info"]],
    [{ name: "system:node:N1" }, agent, ["user-info"]],
    [{ name: "system-node-n1" }, agent, ["user-info"]],
  ])("for %j and the requester %j is one of %j, or unconstrained", async (wanted, user, modes) => {
    const { checks, impersonation } = recording((text) => text.startsWith("impersonate "));
    await impersonation.authorize(listPods(user), { name: "", groups: [], ...wanted });
    expect(checks.map(({ verb }) => verb).filter((verb) => verb !== "impersonate")).toEqual(
      modes.map((mode) => `impersonate-on:${mode}:list`),
    );
  });
});

test.each([
  ["system:anonymous", [], ["system:unauthenticated"]],
  ["bob", ["system:unauthenticated"], ["system:unauthenticated"]],
  ["bob", ["system:authenticated", "a"], ["system:authenticated", "a"]],
  ["system:node:n1", [], ["system:authenticated"]],
  ["system:serviceaccount:ns:app", ["a"], ["a", "system:authenticated"]],
])("the unconstrained user %s with the groups %j gets %j", async (name, groups, expected) => {
  const { impersonation } = recording(() => true, false);
  const { user } = await impersonation.authorize(listPods(ann), { name, groups });
  expect(user.groups).toEqual(expected);
});

describe("a wildcard check", () => {
  const four = ["a", "b", "c", "d"];
  async function groupChecks(groups: string[], refused = "", isConstrained = true) {
    const { checks, impersonation } = recording((text) => text !== refused, isConstrained);
    const { constraint } = await impersonation.authorize(listPods(ann), { name: "bob", groups });
    expect(constraint).toBe(isConstrained ? "impersonate:user-info" : undefined);
    return checks.flatMap(({ resource }) => (resource?.resource === "groups" ? resource.name : []));
  }

  test("replaces the checks of four or more groups", async () => {
    expect(await groupChecks(four)).toEqual(["*"]);
    expect(await groupChecks(["a", "b", "c"])).toEqual(["a", "b", "c"]);
  });

  test("that is refused is followed by a check of each group", async () => {
    expect(await groupChecks(four, "impersonate:user-info groups *")).toEqual(["*", ...four]);
  });

  test("is not made for the unconstrained verb", async () => {
    expect(await groupChecks(four, "", false)).toEqual(four);
  });
});

test.each<[Partial<UserInfo>, string]>([
  [{ groups: ["a", ""] }, "the empty string group"],
  [{ extra: { "": ["x"] } }, "the empty string key in extra"],
  [{ extra: { "acme.io/k": ["x"], scopes: ["x"] } }, "an invalid key in extra"],
  [{ extra: { "acme_io/k": ["x"] } }, "an invalid key in extra"],
  [{ extra: { "acme.io/a b": ["x"] } }, "an invalid key in extra"],
  [{ extra: { "acme.io/K": ["x"] } }, "a non-lowercase key in extra"],
  [{ extra: { "acme.io/k": ["x", ""] } }, "the empty string value in extra"],
])("only the unconstrained verb allows %j", async (identity, what) => {
  const wanted = { name: "bob", groups: [], ...identity };
  const constrained = recording((text) => !text.startsWith("impersonate ")).impersonation;
  await expect(constrained.authorize(listPods(ann), wanted)).rejects.toThrow(
    `impersonating ${what} is not allowed`,
  );
  const result = await recording(() => true).impersonation.authorize(listPods(ann), wanted);
  expect(result.constraint).toBeUndefined();
});
