import { describe, expect, test } from "bun:test";
import type { Decision } from "../model/request.ts";
import { type AuthorizationMode, apiServerOptions } from "../model/settings.ts";
import { UnionAuthorizer } from "./modes.ts";
import { NodeAuthorizer } from "./node.ts";
import { RbacAuthorizer } from "./rbac.ts";
import type { ChainAuthorizer } from "./webhooks/mod.ts";
import { AuthorizationWebhook } from "./webhooks/webhook.ts";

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
  expect(() => parse("Other")).toThrow('"Other" must be one of Node, RBAC, AlwaysAllow');
  expect(() => parse("")).toThrow("at least one mode");
});

describe("a chain with webhooks", () => {
  const request = { user: users.jane, verb: "get", path: "/metrics" };
  /** A webhook that answers with this status, or fails with this error. */
  const webhook = (answer: Partial<Decision> | Error) =>
    new AuthorizationWebhook({
      name: "hook",
      client: {
        review: <S>() =>
          answer instanceof Error ? Promise.reject(answer) : Promise.resolve(answer as S),
      },
      version: "v1",
      authorizedTtl: 0,
      unauthorizedTtl: 0,
    });
  const chain = (...steps: ChainAuthorizer[]) => new UnionAuthorizer(steps, node, rbac);

  test("stops at the first authorizer that allows or denies", async () => {
    const denying = webhook({ denied: true, reason: "no" });
    const allowing = webhook({ allowed: true, reason: "yes" });
    expect(await chain("RBAC", denying, "AlwaysAllow").authorize(request)).toEqual({
      allowed: false,
      denied: true,
      reason: "no",
    });
    expect(await chain("AlwaysDeny", allowing, denying).authorize(request)).toEqual({
      allowed: true,
      reason: "yes",
    });
  });

  test("refuses with all reasons if no authorizer has an opinion", async () => {
    const authorizer = chain("RBAC", webhook({ reason: "unknown" }), "Node", "AlwaysDeny", "RBAC");
    expect(await authorizer.authorize(request)).toStrictEqual({
      allowed: false,
      reason: "unknown\nEverything is forbidden.",
    });
  });

  test("reports the first error, unless a later authorizer allows the request", async () => {
    const failing = [webhook(new Error("first")), webhook(new Error("second"))];
    expect(await chain(...failing, "RBAC").authorize(request)).toEqual({
      allowed: false,
      reason: "",
      error: "authorization webhook hook failed: first",
    });
    expect(await chain(...failing, "AlwaysAllow").authorize(request)).toEqual({
      allowed: true,
      reason: "",
    });
  });

  test("answers a check with a promise only if it calls a webhook", async () => {
    expect(chain("AlwaysAllow", webhook({})).allowed(request)).toBe(true);
    expect(chain("AlwaysDeny").allowed(request)).toBe(false);
    await expect(chain(webhook({ allowed: true })).allowed(request)).resolves.toBe(true);
    await expect(chain(webhook({})).allowed(request)).resolves.toBe(false);
  });

  test("cannot deny system:masters", () => {
    const authorizer = chain(webhook({ denied: true }));
    expect(authorizer.allowed({ ...request, user: users.root })).toBe(true);
  });

  test("follows a reloaded configuration", () => {
    let steps: ChainAuthorizer[] = ["AlwaysAllow"];
    const authorizer = new UnionAuthorizer(() => steps, node, rbac);
    expect(authorizer.allowed(request)).toBe(true);
    steps = ["RBAC"];
    expect(authorizer.allowed(request)).toBe(false);
  });

  test("has an incomplete rules review", () => {
    expect(chain("RBAC", webhook({})).rulesFor(users.jane, "default")).toEqual({
      resourceRules: [services],
      nonResourceRules: [],
      incomplete: true,
      evaluationError: "webhook authorizer does not support user rule resolution",
    });
  });
});

describe("a rules review", () => {
  const review = (user: keyof typeof users, ...modes: AuthorizationMode[]) =>
    new UnionAuthorizer(modes, node, rbac).rulesFor(users[user], "default");
  const nothing = { resourceRules: [], nonResourceRules: [], incomplete: false };

  test("has all permissions for system:masters, and with AlwaysAllow", () => {
    const everything = {
      resourceRules: [{ verbs: ["*"], apiGroups: ["*"], resources: ["*"] }],
      nonResourceRules: [{ verbs: ["*"], nonResourceURLs: ["*"] }],
      incomplete: false,
    };
    expect(review("root", "RBAC")).toEqual(everything);
    expect(review("jane", "RBAC", "AlwaysAllow")).toEqual(everything);
  });

  test("considers only the modes that are on", () => {
    expect(review("jane", "Node")).toEqual(nothing);
    expect(review("node", "RBAC")).toEqual(nothing);
    expect(review("node", "Node").evaluationError).toBe(
      "node authorizer does not support user rule resolution",
    );
  });
});
