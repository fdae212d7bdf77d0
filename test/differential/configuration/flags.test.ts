// Compares the set-ups that exclude those of requests.test.ts: OIDC by flags, v1beta1 webhooks with
// their caches, and the legacy audit log. Also compares what is encrypted in etcd, which FlowSchema
// a request gets, the filters' headers, and reloads of the authorization configuration.
//
// @peers upstream
import { expect, test } from "bun:test";
import { readFileSync, renameSync } from "node:fs";
import { type RealEtcd, startEtcd } from "../../../src/testing/etcd.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { until } from "../../../src/testing/until.ts";
import { Issuer } from "../../dependencies/issuer.ts";
import { upstreamProgram, upstreamSince } from "../setup.ts";
import { whoAmI } from "./authentication.ts";
import { differencesBetween } from "./compare.ts";
import { Side } from "./side.ts";
import { configOf, type Flags, Site } from "./site.ts";
import { tokenFor, tokenOf } from "./webhooks.ts";

const DEFAULT = "/api/v1/namespaces/default";
const FLOW_CONTROL = "/apis/flowcontrol.apiserver.k8s.io/v1";

function oidcFlags(issuer: Issuer): Flags {
  const { jwt } = issuer.config() as { jwt: [{ issuer: { certificateAuthority: string } }] };
  return {
    "oidc-issuer-url": issuer.url,
    "oidc-ca-file": jwt[0].issuer.certificateAuthority,
    "oidc-client-id": "kubernetes",
    "oidc-signing-algs": "ES256",
    "oidc-username-prefix": "",
    "oidc-groups-claim": "groups",
    "oidc-required-claim": " team = a,b",
  };
}

async function idTokens(side: Side, issuer: Issuer): Promise<void> {
  const as = await issuer.sign({ team: "a,b", groups: ["dev"] });
  await until("the issuer", async () => (await side.send({ ...whoAmI, as })).code === 201);
  await side.ask("an ID token", { ...whoAmI, as });
  await side.ask("an ID token of another team", {
    ...whoAmI,
    as: await issuer.sign({ team: "a" }),
  });
}

async function caches(side: Side): Promise<void> {
  const users = ["allowed", "denied", "undecided", "failing"].map((name) => tokenOf(name));
  const tokens = [...users, tokenFor({}), tokenFor({ error: "unwell" })];
  for (const [i, as] of tokens.entries())
    for (const [j, selector] of ["a=b,c", "c,a=b", "a=c"].entries())
      await side.ask(`cached token ${i}, list ${j}`, {
        path: `${DEFAULT}/limitranges?labelSelector=${selector}`,
        as,
      });
}

function encryptionConfig(): object {
  const provider = (type: string, name: string): object => ({
    [type]: { keys: [{ name, secret: btoa("k".repeat(32)) }] },
  });
  const resources = [
    { resources: ["configmaps", "leases.coordination.k8s.io"], providers: [{ identity: {} }] },
    { resources: ["secrets", "events"], providers: [provider("aescbc", "clé")] },
    { resources: ["*.apps", "nodes", "endpoints"], providers: [provider("secretbox", "a:b")] },
    { resources: ["*."], providers: [provider("aesgcm", "core")] },
    { resources: ["*.*"], providers: [provider("aesgcm", "all")] },
  ];
  return configOf("EncryptionConfiguration", { resources });
}

/** Upstream writes these in the background, the EndpointSlice only after it is ready. */
const ownCollections = [
  "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
  "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases",
  "/api/v1/namespaces/kube-system/configmaps",
];

async function encryption(side: Side, etcd: RealEtcd): Promise<void> {
  for (const path of ownCollections)
    await until(path, async () => (await side.send({ path })).body.items?.length > 0);
  const metadata = { name: "a" };
  for (const path of ["/api/v1/nodes", `${DEFAULT}/secrets`, `${DEFAULT}/serviceaccounts`])
    await side.create(path, { metadata });
  await side.create("/apis/apps/v1/namespaces/default/controllerrevisions", { metadata, data: {} });
  await side.create("/apis/events.k8s.io/v1/namespaces/default/events", {
    metadata,
    eventTime: "2026-01-01T00:00:00.000000Z",
    ...Object.fromEntries(["reportingInstance", "action", "reason"].map((field) => [field, "a"])),
    reportingController: "example.com/a",
    type: "Normal",
  });
  await side.ask("an encrypted Secret", { path: `${DEFAULT}/secrets/a` });
  const prefix = `/${side.name}/`;
  const { kvs } = await etcd
    .client()
    .range(Buffer.from(prefix), { end: Buffer.from(`${prefix}~`) });
  const providers: Record<string, string> = {};
  for (const { key, value } of kvs) {
    const [collection] = /^[^/]*\.[^/]*\/[^/]+|^[^/]+/.exec(
      String(Buffer.from(key)).slice(prefix.length),
    )!;
    providers[collection] =
      /^k8s:enc:\w+:v1:[^:]+:/.exec(String(Buffer.from(value)))?.[0] ?? "none";
  }
  side.observe("providers in etcd", { providers });
}

async function headersOf(side: Side, path: string, init: RequestInit = {}): Promise<Headers> {
  const response = await fetch(side.url + path, { ...init, tls: { ca: side.site.pki.ca } });
  await response.text();
  return response.headers;
}

async function filterHeaders(side: Side): Promise<void> {
  const origin = "https://example.com";
  const authorization = `Bearer ${tokenOf("allowed")}`;
  const requests: [string, RequestInit][] = [
    ["/version", { headers: { origin } }],
    ["/livez", { headers: { origin: "https://example.org" } }],
    ["/api", { method: "OPTIONS", headers: { origin } }],
    ["/api", { headers: { origin, authorization: "Bearer unknown" } }],
    [`${DEFAULT}/pods`, { headers: { authorization } }],
    [`${DEFAULT}/pods`, {}],
  ];
  for (const [i, [path, init]] of requests.entries()) {
    const headers = await headersOf(side, path, init);
    for (const name of ["date", "content-length", "transfer-encoding"]) headers.delete(name);
    side.observe(`headers ${i} of ${path}`, { headers: headers.toJSON() });
  }
}

async function flowSchemas(side: Side): Promise<void> {
  const rules = (subject: object, rule: object): object[] => [{ subjects: [subject], ...rule }];
  const everyPod = { verbs: ["list"], apiGroups: [""], resources: ["pods"], namespaces: ["*"] };
  const robots = { kind: "ServiceAccount", serviceAccount: { namespace: "team", name: "*" } };
  const paths = { nonResourceRules: [{ verbs: ["get"], nonResourceURLs: ["/apis/*"] }] };
  const schemas = {
    dangling: ["none", rules(robots, paths)],
    paths: ["workload-low", rules(robots, paths)],
    pods: ["catch-all", rules(robots, { resourceRules: [everyPod] })],
  } as const;
  for (const [name, [level, rules]] of Object.entries(schemas))
    await side.create(`${FLOW_CONTROL}/flowschemas`, {
      metadata: { name },
      spec: { matchingPrecedence: 500, priorityLevelConfiguration: { name: level }, rules },
    });
  const items = await until("the FlowSchemas' status", async () => {
    const { body } = await side.send({ path: `${FLOW_CONTROL}/flowschemas` });
    const all: { metadata: { name: string; uid: string }; status: object }[] = body.items;
    return all.every(({ status }) => "conditions" in status) ? all : undefined;
  });
  side.observe(
    "FlowSchemas",
    Object.fromEntries(items.map((one) => [one.metadata.name, one.status])),
  );
  const users = {
    robot: tokenOf("system:serviceaccount:team:a", "system:serviceaccounts"),
    controller: tokenOf("system:serviceaccount:kube-system:a", "system:serviceaccounts"),
    node: tokenOf("system:node:a", "system:nodes"),
    user: tokenOf("jane"),
  };
  const targets = ["/apis", "/apis/apps", "/readyz", "/api/v1/pods", "/api/v1/nodes/a"];
  for (const [user, token] of Object.entries(users))
    for (const path of [...targets, `${DEFAULT}/pods`, `${DEFAULT}/pods/a/log`]) {
      const headers = await headersOf(side, path, {
        headers: { authorization: `Bearer ${token}` },
      });
      const uid = headers.get("x-kubernetes-pf-flowschema-uid");
      const schema = items.find(({ metadata }) => metadata.uid === uid)?.metadata.name;
      side.observe(`FlowSchema of ${user} for ${path}`, { schema });
    }
}

function authorizationConfig(side: Side, ...types: string[]): object {
  const webhook = {
    timeout: "30s",
    subjectAccessReviewVersion: "v1beta1",
    failurePolicy: "NoOpinion",
    connectionInfo: { type: "KubeConfigFile", kubeConfigFile: side.webhooks.kubeconfig("decide") },
  };
  const authorizers = types.map((type) => ({
    type,
    name: type.toLowerCase(),
    ...(type === "Webhook" && { webhook }),
  }));
  return configOf("AuthorizationConfiguration", { authorizers });
}

async function reloads(side: Side, path: string): Promise<void> {
  const counts = async (): Promise<string> => {
    const { body } = await side.send({ path: "/metrics" });
    const lines = body.matchAll(/^apiserver_authorization_config.*_total.*status=(.*)$/gm);
    return [...lines]
      .map(([, count]) => count)
      .sort()
      .join();
  };
  for (const types of [["AlwaysAllow"], ["RBAC"]]) {
    const before = await counts();
    renameSync(side.site.newFile(authorizationConfig(side, ...types)), path);
    await until("the reload", async () => (await counts()) !== before, { productDelay: 60_000 });
    const { code } = await side.send({ path: `${DEFAULT}/pods`, as: tokenOf("undecided") });
    side.observe(`reload with ${types}`, { code });
  }
}

function legacyAuditLog(side: Side): void {
  const lines = readFileSync(side.auditLog, "utf8").split("\n");
  side.observe("legacy audit log", {
    lines: lines.filter((line) => line.includes('id="request-')),
  });
}

test.skipIf(lacks(upstreamProgram("kube-apiserver"), upstreamSince("1.34"), "etcd"))(
  "OIDC flags, webhook caches, encryption, flow control and reloads are upstream's",
  async () => {
    await using site = new Site();
    const etcd = site.use(await startEtcd());
    const issuer = new Issuer(site);
    await issuer.link.set("up");
    const observe = async (name: Side["name"]): Promise<Side["observations"]> => {
      const side = new Side(name, site);
      const authorization = site.newFile(authorizationConfig(side, "RBAC", "Webhook"));
      await side.start(etcd.endpoint, {
        ...oidcFlags(issuer),
        "authentication-token-webhook-config-file": side.webhooks.kubeconfig("authenticate"),
        "authorization-config": authorization,
        "encryption-provider-config": encryptionConfig(),
        "audit-policy-file": configOf("Policy", { rules: [{ level: "Metadata" }] }),
        "audit-log-path": side.auditLog,
        "audit-log-format": "legacy",
        "cors-allowed-origins": "//example\\.com$",
        "strict-transport-security-directives": "max-age=1,includeSubDomains",
      });
      await idTokens(side, issuer);
      await caches(side);
      await encryption(side, etcd);
      await filterHeaders(side);
      await flowSchemas(side);
      await reloads(side, authorization);
      legacyAuditLog(side);
      return side.observations;
    };
    const [ours, upstream] = await Promise.all([observe("ours"), observe("upstream")]);
    expect(differencesBetween(ours, upstream)).toEqual([]);
  },
);
