// Every authenticator, with valid and invalid credentials.
import { CompactSign } from "jose";
import { until } from "../../../src/testing/until.ts";
import { Issuer } from "../../dependencies/issuer.ts";
import type { Probe, Scenario, Side } from "./side.ts";
import { configOf, type Flags, ISSUER, type Site } from "./site.ts";
import { tokenFor } from "./webhooks.ts";

const DEFAULT = "/api/v1/namespaces/default";
const TOKEN_REVIEWS = "/apis/authentication.k8s.io/v1/tokenreviews";

export const whoAmI: Probe = {
  path: "/apis/authentication.k8s.io/v1/selfsubjectreviews",
  body: { apiVersion: "authentication.k8s.io/v1", kind: "SelfSubjectReview" },
};

/** Compares a token in a request, and in reviews for three audiences. */
async function tryToken(side: Side, name: string, token: string): Promise<void> {
  await side.ask(`${name}, used`, { ...whoAmI, as: token });
  for (const audiences of [[], ["vault"], ["vault", ISSUER]])
    await side.ask(`${name}, reviewed for [${audiences}]`, {
      path: TOKEN_REVIEWS,
      body: { spec: { token, audiences } },
    });
}

const TOKEN_FILE = `plain,jane,1
grouped,joe,2,"dev,ops"
twice,first,3
twice,second,4
"quoted","a ""b"", c",5,dev
authenticated,amy,6,"system:authenticated,dev"
unauthenticated,bob,7,system:unauthenticated
columns,carl,8,dev,ops
,nobody,9
`;

export const staticTokens: Scenario = async (side) => {
  const tokens = "plain grouped twice quoted authenticated unauthenticated columns unknown";
  for (const token of tokens.split(" ")) await tryToken(side, `static token ${token}`, token);
  const headers = ["bearer plain", "Bearer plain more", "Bearer  plain", "Bearer", "Basic YTpi"];
  for (const authorization of headers)
    await side.ask(`header "${authorization}"`, {
      ...whoAmI,
      as: null,
      headers: { authorization },
    });
  for (const path of ["/version", "/version/", "/livez", "/api", "/livez?access_token=a"])
    await side.ask(`anonymous ${path}`, { path, as: null, ignoresBody: true });
};

export const webhookTokens: Scenario = async (side) => {
  const user = { username: "jane", uid: "1", groups: ["dev"], extra: { scope: ["a"], none: [] } };
  const statuses = {
    whole: { authenticated: true, user },
    "for vault": { authenticated: true, user, audiences: ["vault"] },
    "for both": { authenticated: true, user, audiences: [ISSUER, "vault", "other"] },
    anonymous: { authenticated: true, user: { username: "system:anonymous" } },
    nameless: { authenticated: true },
    refused: { user },
    explained: { error: "the token is revoked" },
  };
  for (const [name, status] of Object.entries(statuses))
    await tryToken(side, `webhook token ${name}`, tokenFor(status));
};

export const bootstrapTokens: Scenario = async (side) => {
  const groups = (...names: string[]): object => ({
    "auth-extra-groups": names.map((name) => name && `system:bootstrappers:${name}`).join(),
  });
  const variants = {
    plain0: {},
    groups: groups("b", "a", "b"),
    comma0: groups("a", ""),
    badgrp: { "auth-extra-groups": "system:masters" },
    expird: { expiration: "2001-01-01T00:00:00Z" },
    badexp: { expiration: "2101-01-01" },
    nouse0: { "usage-bootstrap-authentication": "True" },
    otherx: { "token-id": "plain0" },
  };
  const secret = "0123456789abcdef";
  for (const [id, more] of Object.entries(variants).reverse())
    await side.create("/api/v1/namespaces/kube-system/secrets", {
      metadata: { name: `bootstrap-token-${id}` },
      type: "bootstrap.kubernetes.io/token",
      stringData: {
        "token-id": id,
        "token-secret": secret,
        "usage-bootstrap-authentication": "true",
        ...more,
      },
    });
  const isKnown = async () => (await side.send({ ...whoAmI, as: `plain0.${secret}` })).code === 201;
  await until("the bootstrap token", isKnown);
  for (const id of Object.keys(variants))
    await side.ask(`bootstrap token ${id}`, { ...whoAmI, as: `${id}.${secret}` });
  await tryToken(side, "bootstrap token groups", `groups.${secret}`);
};

export const certificates = (site: Site): Scenario => {
  const proxy = site.proxyPki.issue("proxy");
  const clients = {
    user: site.pki.issue("jane", "dev"),
    authenticated: site.pki.issue("jane", "system:authenticated"),
    proxy,
    "other proxy": site.proxyPki.issue("other"),
  };
  const identity = {
    "x-remote-user": "joe",
    "x-remote-uid": "7",
    "x-remote-group": ["a", "", "b,c"],
    "x-remote-extra-acme.io%2fscope": ["d", "e"],
  };
  return async (side) => {
    for (const [name, as] of Object.entries(clients))
      for (const headers of [{}, identity, { authorization: "Bearer plain" }] as Probe["headers"][])
        await side.ask(`certificate ${name} with [${Object.keys(headers!)}]`, {
          ...whoAmI,
          as,
          headers,
        });
  };
};

export const serviceAccountTokens: Scenario = async (side) => {
  const create = async (plural: string, name: string, more?: object) => {
    const path = plural === "nodes" ? "/api/v1/nodes" : `${DEFAULT}/${plural}`;
    const { metadata } = await side.create(path, { metadata: { name }, ...more });
    return { name, uid: metadata.uid };
  };
  const serviceaccount = await create("serviceaccounts", "robot", { secrets: [{ name: "auto" }] });
  const node = await create("nodes", "host");
  const secret = await create("secrets", "anchor");
  const spec = { serviceAccountName: "robot", containers: [{ name: "a", image: "a" }] };
  const pod = await create("pods", "placed", { spec: { ...spec, nodeName: "host" } });
  await create("pods", "stranded", { spec: { ...spec, nodeName: "lost" } });

  const bound = (kind: string, name: string, more?: object): object => ({
    spec: { boundObjectRef: { apiVersion: "v1", kind, name, ...more } },
  });
  const requests = {
    plain: { spec: {} },
    "for vault": { spec: { audiences: ["vault"] } },
    "of a pod": bound("Pod", "placed"),
    "of a pod without its node": bound("Pod", "stranded"),
    "of a node": bound("Node", "host"),
    "of a missing Secret": bound("Secret", "none"),
    "of another UID": bound("Pod", "placed", { uid: "other" }),
    "of a ConfigMap": bound("ConfigMap", "a"),
    "too short": { spec: { expirationSeconds: 599 } },
    "too long": { spec: { expirationSeconds: 2 ** 32 + 1 } },
    "with another name": { metadata: { name: "other" }, spec: {} },
    "with another namespace": { metadata: { namespace: "other" }, spec: {} },
  };
  for (const [name, body] of Object.entries(requests)) {
    const path = `${DEFAULT}/serviceaccounts/robot/token`;
    const { body: answer } = await side.ask(`TokenRequest ${name}`, { path, body });
    if (answer.status.token) await tryToken(side, `requested token ${name}`, answer.status.token);
  }

  const sign = (claims: object): Promise<string> =>
    new CompactSign(Buffer.from(JSON.stringify(claims)))
      .setProtectedHeader({ alg: "ES256" })
      .sign(side.site.signingKey);
  const sub = "system:serviceaccount:default:robot";
  const now = (): number => Math.floor(Date.now() / 1000);
  const stale = { uid: "stale" };
  const variants: Record<string, () => [claims: object, references?: object]> = {
    "just expired": () => [{ exp: now() - 5 }],
    expired: () => [{ exp: now() - 90 }],
    "from a clock that is ahead": () => [{ nbf: now() + 50, iat: now() + 50 }],
    "not yet valid": () => [{ nbf: now() + 900 }],
    "without expiry": () => [{ exp: undefined }],
    "without audience": () => [{ aud: undefined }],
    "of another issuer": () => [{ iss: "https://example.com" }],
    "past its warning": () => [{}, { pod, warnafter: now() - 100 }],
    "of a missing account": () => [{}, { serviceaccount: { name: "none", ...stale } }],
    "of an earlier account": () => [{}, { serviceaccount: { ...serviceaccount, ...stale } }],
    "of a missing pod": () => [{}, { pod: { name: "none", ...stale } }],
    "of an earlier pod": () => [{}, { pod: { ...pod, ...stale } }],
    "of an earlier Secret": () => [{}, { secret: { ...secret, ...stale } }],
    "of an earlier node": () => [{}, { node: { ...node, ...stale } }],
    "of a pod on an earlier node": () => [{}, { pod, node: { ...node, ...stale } }],
  };
  for (const [name, variant] of Object.entries(variants)) {
    const [claims, references] = variant();
    const token = await sign({
      iss: ISSUER,
      sub,
      aud: [ISSUER],
      exp: now() + 3600,
      "kubernetes.io": { namespace: "default", serviceaccount, ...references },
      ...claims,
    });
    await tryToken(side, `account token ${name}`, token);
  }

  for (const name of ["auto", "manual", "invalidated", "replaced", "deleted"]) {
    const token = await sign({
      iss: "kubernetes/serviceaccount",
      sub,
      "kubernetes.io/serviceaccount/namespace": "default",
      "kubernetes.io/serviceaccount/secret.name": name,
      "kubernetes.io/serviceaccount/service-account.name": "robot",
      "kubernetes.io/serviceaccount/service-account.uid": serviceaccount.uid,
    });
    const since = name === "invalidated" ? "2020-01-01" : undefined;
    const metadata = { name, labels: { "kubernetes.io/legacy-token-invalid-since": since } };
    const stringData = { token: name === "replaced" ? "other" : token };
    if (name !== "deleted") await create("secrets", name, { metadata, stringData });
    await tryToken(side, `legacy token ${name}`, token);
  }
};

/** Each is an issuer's configuration. */
const authenticators = {
  claims: {
    claimMappings: {
      username: { claim: "email", prefix: "oidc:" },
      groups: { claim: "groups", prefix: "oidc:" },
      uid: { claim: "sub" },
    },
    claimValidationRules: [{ claim: "team", requiredValue: "a" }],
  },
  expressions: {
    claimMappings: {
      username: { expression: "claims.sub" },
      groups: { expression: "claims.?groups.orValue(null)" },
      uid: { expression: "claims.?nested.a__dash__b.orValue('')" },
      extra: [{ key: "example.com/team", valueExpression: "claims.team" }],
    },
    claimValidationRules: [{ expression: "!has(claims.locked)", message: "locked" }],
    userValidationRules: [
      { expression: "user.uid != 'root' && !('root' in user.groups)", message: "no root" },
      { expression: "user.extra.all(key, user.extra[key].size() < 3)" },
    ],
  },
};

const claimVariants: readonly object[] = [
  {},
  { jti: undefined, team: "" },
  { jti: 1, team: null },
  { team: undefined },
  { team: ["a", "b", "c"] },
  { sub: "" },
  { sub: undefined },
  { email: undefined },
  { email_verified: false },
  { email_verified: "true" },
  { groups: "dev" },
  { groups: "" },
  { groups: ["dev", "", "dev", "system:authenticated"] },
  { groups: ["root"] },
  { groups: [null] },
  { groups: 1 },
  { nested: { "a-b": "7" } },
  { nested: { "a-b": 7 } },
  { locked: null },
  { aud: ["other", "kubernetes"] },
  { aud: "other" },
  { exp: 1 },
  { exp: undefined },
  { nbf: 2 ** 32 },
  { _claim_names: { groups: "a" } },
  { _claim_names: { other: "a" }, _claim_sources: { a: {} } },
  { _claim_names: { groups: "a" }, _claim_sources: { a: { JWT: "a" } } },
];

export interface Authentication {
  flags(side: Side): Flags;
  readonly idTokens: Scenario;
}

export async function startIssuers(site: Site): Promise<Authentication> {
  const issuers = Object.entries(authenticators).map(([name, fields]) => {
    const issuer = new Issuer(site);
    const [first] = (issuer.config() as { jwt: { issuer: object }[] }).jwt;
    return { name, issuer, config: { issuer: first!.issuer, ...fields } };
  });
  for (const { issuer } of issuers) await issuer.link.set("up");
  const conditions = ["/version", "/livez", whoAmI.path].map((path) => ({ path }));
  const usual = { email: "jane@example.com", team: "a" };
  return {
    flags: (side) => ({
      "authentication-config": configOf("AuthenticationConfiguration", {
        jwt: issuers.map(({ config }) => config),
        anonymous: { enabled: true, conditions },
      }),
      "token-auth-file": TOKEN_FILE,
      "enable-bootstrap-token-auth": true,
      "authentication-token-webhook-config-file": side.webhooks.kubeconfig("authenticate"),
      "authentication-token-webhook-version": "v1",
      "requestheader-client-ca-file": site.proxyPki.ca,
      "requestheader-allowed-names": "proxy",
      "requestheader-username-headers": "X-Other-User,X-Remote-User",
      "requestheader-uid-headers": "X-Remote-Uid",
      "requestheader-group-headers": "X-Remote-Group",
      "requestheader-extra-headers-prefix": "X-Remote-Extra-",
    }),
    async idTokens(side) {
      for (const { name, issuer } of issuers) {
        const token = await issuer.sign(usual);
        await until(name, async () => (await side.send({ ...whoAmI, as: token })).code === 201);
        await tryToken(side, `ID token for ${name}`, await issuer.sign(usual));
        await tryToken(side, `forged ID token for ${name}`, await issuer.sign(usual, "other"));
        for (const claims of claimVariants)
          await side.ask(`ID token for ${name} with ${Bun.inspect(claims, { compact: true })}`, {
            path: TOKEN_REVIEWS,
            body: { spec: { token: await issuer.sign({ ...usual, ...claims }) } },
          });
      }
    },
  };
}
