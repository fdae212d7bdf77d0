import { describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { StatusError } from "../../api/status.ts";
import { controllerRules } from "../../controllers/table.ts";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import { defaultGates } from "../../testing/default-version.ts";
import type { Attributes, UserInfo } from "../model/request.ts";
import { Authenticator } from "./authenticator.ts";
import { bootstrapRbac } from "./bootstrap-roles.ts";
import { forbiddenFor, RbacAuthorizer } from "./rbac.ts";
import { ServiceAccountTokens } from "./service-account-tokens.ts";
import { parseTokenFile } from "./tokens/file.ts";

async function keys(type: "ec" | "rsa" = "ec") {
  const { generateKeyPairSync } = await import("node:crypto");
  const { privateKey, publicKey } =
    type === "ec"
      ? generateKeyPairSync("ec", { namedCurve: "P-256" })
      : generateKeyPairSync("rsa", { modulusLength: 2048 });
  return {
    signingKeyPem: privateKey.export({ type: "pkcs8", format: "pem" }) as string,
    publicKeysPem: [publicKey.export({ type: "spki", format: "pem" }) as string],
  };
}

const account = { metadata: { name: "robot", namespace: "default", uid: "u1" } };

const lookup: ConstructorParameters<typeof ServiceAccountTokens>[0]["lookup"] = {
  serviceAccount: (ns, name) => (ns === "default" && name === "robot" ? account : undefined),
  pod: () => undefined,
  secret: () => undefined,
  node: () => undefined,
};

async function tokens(pods: Map<string, string> = new Map()) {
  const pod = (_ns: string, name: string) =>
    pods.has(name) ? { metadata: { name, uid: pods.get(name)! } } : undefined;
  return new ServiceAccountTokens({
    issuer: "https://issuer",
    ...(await keys()),
    lookup: { ...lookup, pod },
  });
}

describe("authentication", () => {
  const times = { notBefore: new Date(), notAfter: new Date() };
  const jane = new X509Certificate(
    issueCertificate({ commonName: "jane", organizations: ["dev", "ops"], ...times }).cert,
  );
  test("a certificate's subject is the user and its organizations the groups", async () => {
    const user = await new Authenticator({}).authenticate({ certificate: jane.raw });
    expect(user).toMatchObject({ name: "jane", groups: ["dev", "ops", "system:authenticated"] });
  });
  test("the subject's UID is the user's, unless its feature gate is off", async () => {
    const withUids = (...uids: string[]) => ({
      certificate: new X509Certificate(
        issueCertificate({ commonName: "jane", uids, ...times }).cert,
      ).raw,
    });
    expect((await new Authenticator({}).authenticate(withUids("42"))).uid).toBe("42");
    expect(
      (await new Authenticator({ readsCertificateUid: false }).authenticate(withUids("42"))).uid,
    ).toBeUndefined();
    for (const wrong of [withUids("1", "2"), withUids("")])
      await expect(new Authenticator({}).authenticate(wrong)).rejects.toThrow("Unauthorized");
  });
  test("a certificate's user has its credential ID", async () => {
    const user = await new Authenticator({}).authenticate({ certificate: jane.raw });
    expect(user.extra).toEqual({
      "authentication.kubernetes.io/credential-id": [
        `X509SHA256=${jane.fingerprint256.replaceAll(":", "").toLowerCase()}`,
      ],
    });
  });
  test("a request without credentials is anonymous, and a wrong token is rejected", async () => {
    const a = new Authenticator({
      tokens: [{ token: "right", user: "jane" }],
      serviceAccounts: await tokens(),
    });
    expect((await a.authenticate({})).name).toBe("system:anonymous");
    expect((await a.authenticate({ authorization: "Bearer right" })).name).toBe("jane");
    for (const wrong of [
      "Bearer wrong",
      "Bearer a.b.c",
      "bearer eyJhbGciOiJub25lIn0.eyJzdWIiOiJ4In0.",
    ]) {
      const refusal = await a.authenticate({ authorization: wrong }).catch((e: unknown) => e);
      expect(refusal).toBeInstanceOf(StatusError);
      expect((refusal as StatusError).code).toBe(401);
    }
  });
  test("a token file's lines are users", () => {
    expect(parseTokenFile('t1,jane,1,"a,b"\n\nt2,joe,2\n')).toEqual([
      { token: "t1", user: "jane", uid: "1", groups: ["a", "b"] },
      { token: "t2", user: "joe", uid: "2", groups: [] },
    ]);
    expect(() => parseTokenFile("t1,jane,1\nbroken")).toThrow("token file line 2");
  });
});

describe("service account tokens", () => {
  test("are valid while their service account exists", async () => {
    const t = await tokens();
    const { token } = await t.create(
      { namespace: "default", name: "robot", uid: "u1" },
      { audiences: [] },
    );
    expect(await t.verify(token)).toMatchObject({
      name: "system:serviceaccount:default:robot",
      uid: "u1",
      groups: ["system:serviceaccounts", "system:serviceaccounts:default", "system:authenticated"],
    });
    const old = await t.create(
      { namespace: "default", name: "robot", uid: "of a deleted account" },
      { audiences: [] },
    );
    expect(await t.verify(old.token)).toBeUndefined();
  });
  test("are invalid once their bound pod is deleted", async () => {
    const pods = new Map([["p", "pod-uid"]]);
    const t = await tokens(pods);
    const { token } = await t.create(
      { namespace: "default", name: "robot", uid: "u1" },
      { audiences: [] },
      { kind: "Pod", name: "p", uid: "pod-uid" },
    );
    expect((await t.verify(token))?.extra?.["authentication.kubernetes.io/pod-name"]).toEqual([
      "p",
    ]);
    pods.delete("p");
    expect(await t.verify(token)).toBeUndefined();
  });
  test("need the right audience and signing key", async () => {
    const t = await tokens();
    const { token } = await t.create(
      { namespace: "default", name: "robot", uid: "u1" },
      { audiences: ["vault"] },
    );
    expect(await t.verify(token)).toBeUndefined();
    expect(await t.review(token, ["vault", "other"])).toMatchObject({ audiences: ["vault"] });
    expect(await (await tokens()).review(token, ["vault"])).toBeUndefined();
  });
  test("skip verification keys of another type", async () => {
    const [ec, rsa] = [await keys(), await keys("rsa")];
    const options = { issuer: "https://issuer", lookup };
    const signed = new ServiceAccountTokens({ ...options, ...rsa });
    const { token } = await signed.create(
      { namespace: "default", name: "robot", uid: "u1" },
      { audiences: [] },
    );
    expect(await new ServiceAccountTokens({ ...options, ...ec }).verify(token)).toBeUndefined();
    const both = new ServiceAccountTokens({
      ...options,
      publicKeysPem: [...ec.publicKeysPem, ...rsa.publicKeysPem],
    });
    expect((await both.verify(token))?.uid).toBe("u1");
  });
  test("live at least ten minutes", async () => {
    const refusal = await (await tokens())
      .create(
        { namespace: "default", name: "robot", uid: "u1" },
        { audiences: [], expirationSeconds: 60 },
      )
      .catch((e: unknown) => e);
    expect((refusal as Error).message).toContain(
      "spec.expirationSeconds: Invalid value: 60: may not specify a duration less than 10 minutes",
    );
  });
});

describe("role-based access control", () => {
  const objects = bootstrapRbac(defaultGates, controllerRules(defaultGates));
  const roles = new Map(
    objects
      .filter((o) => o.kind === "ClusterRole")
      .map((o) => [o.metadata.name!, o as rbac.ClusterRole]),
  );
  const reader: rbac.RoleBinding = {
    metadata: { name: "readers", namespace: "team" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "view" },
    subjects: [
      { kind: "User", name: "jane" },
      { kind: "ServiceAccount", name: "robot" },
    ],
  };
  const authorizer = new RbacAuthorizer({
    clusterRole: (name) => roles.get(name),
    role: () => undefined,
    generation: () => 0,
    clusterRoleBindings: () =>
      objects.filter((o) => o.kind === "ClusterRoleBinding") as rbac.ClusterRoleBinding[],
    roleBindings: (ns) => (ns === "team" ? [reader] : []),
  });
  const user = (name: string, ...groups: string[]): UserInfo => ({
    name,
    groups: [...groups, "system:authenticated"],
  });
  const on = (u: UserInfo, verb: string, resource: string, namespace?: string): Attributes => {
    const [plural, subresource] = resource.split("/");
    return {
      user: u,
      verb,
      path: "",
      resource: {
        group: "",
        version: "v1",
        resource: plural!,
        ...(subresource ? { subresource } : {}),
        ...(namespace ? { namespace } : {}),
      },
    };
  };
  const rows: [title: string, attributes: Attributes, allowed: boolean][] = [
    ["masters may do anything", on(user("root", "system:masters"), "delete", "nodes"), true],
    ["a bound user may read in the namespace", on(user("jane"), "list", "pods", "team"), true],
    ["but not elsewhere", on(user("jane"), "list", "pods", "other"), false],
    ["nor write", on(user("jane"), "delete", "pods", "team"), false],
    ["nor read secrets", on(user("jane"), "get", "secrets", "team"), false],
    [
      "a service account without a namespace is of the binding's",
      on(user("system:serviceaccount:team:robot"), "get", "pods/log", "team"),
      true,
    ],
    [
      "of another namespace it is another",
      on(user("system:serviceaccount:other:robot"), "get", "pods", "team"),
      false,
    ],
    [
      "a node has no rights from a role",
      on(user("system:node:a", "system:nodes"), "create", "serviceaccounts/token", "x"),
      false,
    ],
    [
      "everyone may look at the version",
      {
        user: { name: "system:anonymous", groups: ["system:unauthenticated"] },
        verb: "get",
        path: "/version",
      },
      true,
    ],
    ["but not at metrics", { user: user("jane"), verb: "get", path: "/metrics" }, false],
    [
      "discovery is for those who are known",
      { user: user("jane"), verb: "get", path: "/apis/apps/v1" },
      true,
    ],
  ];
  for (const [title, attributes, allowed] of rows)
    test(title, () => expect(authorizer.authorize(attributes).allowed).toBe(allowed));

  test("adding or removing a binding takes effect immediately", () => {
    const bound: rbac.RoleBinding[] = [];
    let generation = 0;
    const changing = new RbacAuthorizer({
      clusterRole: (name) => roles.get(name),
      role: () => undefined,
      generation: () => generation,
      clusterRoleBindings: () => [],
      roleBindings: () => bound,
    });
    const attributes = on(user("jane"), "list", "pods", "team");
    const decisions: boolean[] = [];
    for (const change of [() => {}, () => bound.push(reader), () => bound.pop()]) {
      change();
      generation++;
      decisions.push(changing.authorize(attributes).allowed);
    }
    expect(decisions).toEqual([false, true, false]);
  });

  test("an allowed decision names its binding", () => {
    expect(
      authorizer.authorize(on(user("system:serviceaccount:team:robot"), "get", "pods", "team"))
        .reason,
    ).toBe(
      'RBAC: allowed by RoleBinding "readers/team" of ClusterRole "view" to ServiceAccount "robot/team"',
    );
    expect(
      authorizer.authorize(on(user("root", "system:masters"), "get", "services", "x")).reason,
    ).toBe(
      'RBAC: allowed by ClusterRoleBinding "cluster-admin" of ClusterRole "cluster-admin" to Group "system:masters"',
    );
  });

  test("a refusal names the user, the verb and the resource", () => {
    expect(forbiddenFor(on(user("jane"), "list", "pods", "x")).message).toBe(
      'pods is forbidden: User "jane" cannot list resource "pods" in API group "" in the namespace "x"',
    );
    expect(forbiddenFor(on(user("jane"), "create", "pods/exec", "x")).message).toContain(
      'cannot create resource "pods/exec" in API group ""',
    );
  });
});
