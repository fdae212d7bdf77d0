import { describe, expect, test } from "bun:test";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import type { Attributes, UserInfo } from "../model/request.ts";
import { forbiddenFor, RbacAuthorizer, rulesAllow } from "./rbac.ts";

type Resource = NonNullable<Attributes["resource"]>;

const jane: UserInfo = { name: "jane", groups: ["dev"] };
const getPods: rbac.PolicyRule = { verbs: ["get"], apiGroups: [""], resources: ["pods"] };
const getNodes: rbac.PolicyRule = { ...getPods, resources: ["nodes"] };

const get = (resource: Partial<Resource> = {}, user = jane): Attributes => ({
  user,
  verb: "get",
  path: "/api/v1/pods",
  resource: { group: "", version: "v1", resource: "pods", ...resource },
});

test("the cache of RoleBindings is bounded, whatever namespaces clients name", () => {
  const reads: string[] = [];
  const authorizer = new RbacAuthorizer({
    clusterRole: () => undefined,
    role: () => undefined,
    generation: () => 0,
    clusterRoleBindings: () => [],
    roleBindings(namespace) {
      reads.push(namespace);
      return [];
    },
  });
  for (const namespace of ["first", "first", "x".repeat(64)]) authorizer.rulesFor(jane, namespace);
  expect(reads).toEqual(["first"]);
  for (let i = 0; i < 50_000; i++) authorizer.rulesFor(jane, `n${i}`);
  authorizer.rulesFor(jane, "first");
  expect(reads.at(-1)).toBe("first");
});

describe("a rule to get pods", () => {
  type Row = [change: Partial<rbac.PolicyRule>, request: Partial<Resource>];
  const log = { subresource: "log" };

  test.each<Row>([
    [{}, {}],
    [{ verbs: ["*"] }, {}],
    [{ verbs: ["list", "get"], resources: ["nodes", "pods"] }, {}],
    [{ apiGroups: ["*"] }, { group: "apps" }],
    [{ resources: ["*"] }, {}],
    [{ resources: ["*"] }, log],
    [{ resources: ["pods/log"] }, log],
    [{ resources: ["*/log"] }, log],
    [{ resourceNames: [] }, { name: "web" }],
    [{ resourceNames: ["db", "web"] }, { name: "web" }],
  ])("with %j allows %j", (change, request) => {
    expect(rulesAllow([{ ...getPods, ...change }], get(request))).toBe(true);
  });

  test.each<Row>([
    [{ verbs: ["list"] }, {}],
    [{}, { group: "apps" }],
    [{}, { resource: "secrets" }],
    [{}, log],
    [{ apiGroups: undefined }, {}],
    [{ resources: undefined, nonResourceURLs: ["*"] }, {}],
    [{ resources: ["pods/log"] }, {}],
    [{ resources: ["pods/*"] }, log],
    [{ resources: ["*/log"] }, {}],
    [{ resources: ["*/log"] }, { subresource: "exec" }],
    [{ resources: ["a/log"] }, log],
    [{ resourceNames: ["web"] }, {}],
    [{ resourceNames: ["web"] }, { name: "db" }],
    [{ resourceNames: ["*"] }, { name: "db" }],
  ])("with %j does not allow %j", (change, request) => {
    expect(rulesAllow([{ ...getPods, ...change }], get(request))).toBe(false);
  });

  test("does not lend its verb to another rule", () => {
    expect(
      rulesAllow([getPods, { ...getNodes, verbs: ["list"] }], get({ resource: "nodes" })),
    ).toBe(false);
  });

  test("allows no non-resource URL, even with wildcards", () => {
    const rule = { verbs: ["*"], apiGroups: ["*"], resources: ["*"] };
    expect(rulesAllow([rule], { user: jane, verb: "get", path: "/metrics" })).toBe(false);
  });
});

test.each([
  ["/healthz", "get", "/healthz", true],
  ["/healthz", "post", "/healthz", false],
  ["/healthz", "get", "/healthz/etcd", false],
  ["/healthz", "get", "/health", false],
  ["/healthz/*", "get", "/healthz/etcd", true],
  ["/healthz/*", "get", "/healthz/", true],
  ["/healthz/*", "get", "/healthz", false],
  ["/healthz/*", "get", "/logs/healthz/etcd", false],
  ["/healthz", "get", "*", false],
  ["*", "get", "/metrics", true],
])("a rule to get the URL %s decides on %s %s: %p", (url, verb, path, allowed) => {
  const rule = { verbs: ["get"], nonResourceURLs: ["/version", url] };
  expect(rulesAllow([rule], { user: jane, verb, path })).toBe(allowed);
});

describe("bindings", () => {
  /** @param role such as "Role/reader" */
  function bind(role: string, subject: rbac.Subject, namespace?: string): rbac.RoleBinding {
    const [kind, name] = role.split("/") as [string, string];
    const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind, name };
    return { metadata: { name: "b", namespace }, roleRef, subjects: [subject] };
  }
  const toJane = { kind: "User", name: "jane" };
  const toDevelopers = { kind: "Group", name: "dev" };

  /** The ClusterRole "reader" gets nodes, and the Role "reader" gets pods, but is not in "other". */
  function authorizerOf(bindings: rbac.RoleBinding[]): RbacAuthorizer {
    const clusterRoles: Record<string, rbac.ClusterRole> = {
      reader: { metadata: {}, rules: [getNodes] },
      empty: { metadata: {} },
    };
    const reader: rbac.Role = { metadata: {}, rules: [getPods] };
    const inNamespace = (namespace?: string) =>
      bindings.filter(({ metadata }) => metadata.namespace === namespace);
    return new RbacAuthorizer({
      clusterRole: (name) => clusterRoles[name],
      role: (namespace, name) => (name === "reader" && namespace !== "other" ? reader : undefined),
      generation: () => bindings.length,
      clusterRoleBindings: () => inNamespace(),
      roleBindings: inNamespace,
    });
  }

  test("of a Role apply only in their namespace, to the Role of that namespace", () => {
    const authorizer = authorizerOf([
      bind("Role/reader", toJane, "team"),
      bind("Role/reader", toJane, "other"),
    ]);
    expect(authorizer.authorize(get({ namespace: "team" }))).toEqual({
      allowed: true,
      reason: 'RBAC: allowed by RoleBinding "b/team" of Role "reader" to User "jane"',
    });
    expect(authorizer.authorize(get({ namespace: "other" })).allowed).toBe(false);
    expect(authorizer.authorize(get()).allowed).toBe(false);
    expect(authorizer.authorize(get({ namespace: "team", resource: "nodes" })).allowed).toBe(false);
  });

  test("do not confuse a user with a group of the same name", () => {
    const authorizer = authorizerOf([
      bind("ClusterRole/reader", { kind: "Group", name: "jane" }),
      bind("ClusterRole/reader", { kind: "User", name: "dev" }),
    ]);
    expect(authorizer.authorize(get({ resource: "nodes" }))).toEqual({
      allowed: false,
      reason: "",
    });
  });

  test("may name a service account of another namespace", () => {
    const subject = { kind: "ServiceAccount", name: "robot", namespace: "ci" };
    const authorizer = authorizerOf([bind("Role/reader", subject, "team")]);
    const decide = (name: string) =>
      authorizer.authorize(get({ namespace: "team" }, { name, groups: [] }));
    expect(decide("system:serviceaccount:ci:robot").reason).toEndWith('ServiceAccount "robot/ci"');
    expect(decide("system:serviceaccount:team:robot").allowed).toBe(false);
  });

  test("of missing roles allow nothing, and are named in the reason", () => {
    const authorizer = authorizerOf([
      bind("ClusterRole/gone", toJane),
      bind("ClusterRole/empty", toJane),
      bind("Role/reader", toJane),
      bind("Role/reader", toDevelopers, "team"),
    ]);
    expect(authorizer.authorize(get())).toEqual({
      allowed: false,
      reason:
        'RBAC: [clusterrole.rbac.authorization.k8s.io "gone" not found, role.rbac.authorization.k8s.io "reader" not found]',
    });
    expect(authorizer.authorize(get({ namespace: "team" })).allowed).toBe(true);
  });

  test("add up to a user's rules in a namespace, or in the cluster", () => {
    const authorizer = authorizerOf([
      bind("ClusterRole/reader", toDevelopers),
      bind("ClusterRole/gone", toJane),
      bind("Role/reader", toJane, "team"),
    ]);
    expect(authorizer.rulesFor(jane, "team")).toEqual([getNodes, getPods]);
    expect(authorizer.rulesFor(jane, "other")).toEqual([getNodes]);
    expect(authorizer.rulesFor(jane, undefined)).toEqual([getNodes]);
    expect(authorizer.rulesFor({ name: "joe", groups: [] }, "team")).toEqual([]);
  });

  test("of the cluster stop applying as soon as they are deleted", () => {
    const bindings = [bind("ClusterRole/reader", toJane)];
    const authorizer = authorizerOf(bindings);
    expect(authorizer.authorize(get({ resource: "nodes" })).allowed).toBe(true);
    bindings.pop();
    expect(authorizer.authorize(get({ resource: "nodes" })).allowed).toBe(false);
  });

  test("are read again only after one has changed", () => {
    const reads: string[] = [];
    let generation = 0;
    const read = (scope: string) => {
      reads.push(scope);
      return [];
    };
    const authorizer = new RbacAuthorizer({
      clusterRole: () => undefined,
      role: () => undefined,
      generation: () => generation,
      clusterRoleBindings: () => read("cluster"),
      roleBindings: read,
    });
    for (generation of [0, 0, 1]) authorizer.authorize(get({ namespace: "team" }));
    expect(reads).toEqual(["cluster", "team", "cluster", "team"]);
  });
});

test.each<[Attributes, string, string]>([
  [
    { user: jane, verb: "get", path: "/metrics" },
    "",
    'forbidden: User "jane" cannot get path "/metrics"',
  ],
  [
    { user: jane, verb: "get", path: "/metrics" },
    "not today",
    'forbidden: User "jane" cannot get path "/metrics": not today',
  ],
  [
    get({ group: "apps", resource: "deployments", name: "web" }),
    "not today",
    'deployments.apps "web" is forbidden: User "jane" cannot get resource "deployments" in API group "apps" at the cluster scope: not today',
  ],
])("a refusal has upstream's message (%#)", (attributes, reason, message) => {
  expect(forbiddenFor(attributes, reason)).toMatchObject({ code: 403, message });
});
