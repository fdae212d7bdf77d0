// Authorization against a local webhook.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import type * as authorization from "../../../api/gen/authorization/v1.ts";
import { startApiServer, type TestApiServer } from "../../../testing/api-server.ts";
import { type TestPki, testPki } from "../../../testing/certificates.ts";
import { parseAuthorizationConfig } from "./config.ts";
import { Authorization } from "./mod.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-authorization-"));
const reviews: authorization.SubjectAccessReviewSpec[] = [];
let webhook: Bun.Server<undefined>;
let pki: TestPki;
let api: TestApiServer;

const connection = () => ({
  type: "KubeConfigFile",
  kubeConfigFile: join(dir, "webhook.kubeconfig"),
});
const config = (more: object = {}) =>
  JSON.stringify({
    apiVersion: "apiserver.config.k8s.io/v1",
    kind: "AuthorizationConfiguration",
    authorizers: [
      {
        type: "Webhook",
        name: "mine",
        webhook: {
          timeout: "3s",
          subjectAccessReviewVersion: "v1",
          matchConditionSubjectAccessReviewVersion: "v1",
          failurePolicy: "Deny",
          connectionInfo: connection(),
          matchConditions: [{ expression: "request.user != 'unasked'" }],
          ...more,
        },
      },
      { type: "RBAC", name: "rbac" },
    ],
  });

beforeAll(async () => {
  pki = testPki();
  const { cert, key } = pki.issue("webhook");
  webhook = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { cert, key },
    async fetch(request) {
      const { spec } = (await request.json()) as { spec: authorization.SubjectAccessReviewSpec };
      reviews.push(spec);
      const { verb, resource } = spec.resourceAttributes ?? {};
      const isDenied = resource === "secrets" || spec.user === "outlaw";
      return Response.json({
        status: {
          allowed: !isDenied && verb !== "delete",
          denied: isDenied,
          reason: "the test says so",
        },
      });
    },
  });
  const cluster = {
    server: `https://localhost:${webhook.port}`,
    "certificate-authority-data": btoa(pki.ca),
  };
  const kubeconfig = {
    clusters: [{ name: "a", cluster }],
    contexts: [{ name: "a", context: { cluster: "a" } }],
    "current-context": "a",
  };
  writeFileSync(join(dir, "webhook.kubeconfig"), JSON.stringify(kubeconfig));
  writeFileSync(join(dir, "config.json"), config());
  api = await startApiServer({
    authorization: await Authorization.open(join(dir, "config.json")),
    tokens: ["jane", "outlaw", "unasked"].map((user) => ({ token: user, user })),
  });
});

afterAll(async () => {
  await api[Symbol.asyncDispose]();
  await webhook.stop(true);
  rmSync(dir, { recursive: true });
});

async function code(user: string, method: string, path: string, body?: object): Promise<number> {
  const response = await fetch(api.server + path, {
    method,
    headers: { authorization: `Bearer ${user}`, "content-type": "application/json" },
    ...(body ? { body: JSON.stringify(body) } : {}),
    tls: { ca: api.ca },
  });
  await response.text();
  return response.status;
}

const MAPS = "/api/v1/namespaces/default/configmaps";

test("a webhook can allow, deny or have no opinion", async () => {
  expect(await code("jane", "POST", MAPS, { metadata: { name: "a" }, data: { a: "b" } })).toBe(201);
  expect(await code("jane", "GET", `${MAPS}/a`)).toBe(200);
  // The webhook has no opinion, and no role allows the request.
  expect(await code("jane", "DELETE", `${MAPS}/a`)).toBe(403);
  expect(await code("jane", "GET", "/api/v1/secrets")).toBe(403);
  // RBAC lets all users read /version, but the webhook's denial comes first.
  expect([
    await code("outlaw", "GET", "/version"),
    await code("unasked", "GET", "/version"),
  ]).toEqual([403, 200]);
  expect(reviews.map(({ user }) => user)).not.toContain("unasked");
  expect(reviews.find((a) => a.resourceAttributes?.verb === "get")?.resourceAttributes).toEqual({
    verb: "get",
    version: "v1",
    resource: "configmaps",
    namespace: "default",
    name: "a",
  });
});

test("decisions are cached for the configured TTL", async () => {
  await code("jane", "GET", `${MAPS}/a`);
  const before = reviews.length;
  expect(await code("jane", "GET", `${MAPS}/a`)).toBe(200);
  expect(reviews.length).toBe(before);
});

test("a SubjectAccessReview returns the webhook's decision", async () => {
  const spec = {
    user: "joe",
    resourceAttributes: { verb: "create", resource: "secrets", namespace: "default" },
  };
  const { body } = await api.call("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {
    spec,
  });
  expect(body.status).toEqual({ allowed: false, denied: true, reason: "the test says so" });
});

test("an upgrade waits for the webhook as other requests do", async () => {
  const head =
    "GET /api/v1/namespaces/default/pods/absent/exec?command=ls HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer jane";
  const socket = connect({ host: "127.0.0.1", port: Number(new URL(api.server).port), ca: api.ca });
  socket.write(`${head}\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n`);
  const [response] = await once(socket, "data");
  socket.destroy();
  expect(String(response)).toStartWith("HTTP/1.1 404");
  expect(
    reviews
      .filter((a) => a.resourceAttributes?.subresource === "exec")
      .map((a) => a.resourceAttributes?.verb),
  ).toEqual(["get", "create"]);
});

test("a policy that asks the authorizer does not make admission run again", async () => {
  let calls = 0;
  await using mutating = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: pki.issue("mutating"),
    async fetch(request) {
      const { request: review, ...type } = (await request.json()) as { request: { uid: string } };
      calls++;
      return Response.json({ ...type, response: { uid: review.uid, allowed: true } });
    },
  });
  const make = (plural: string, object: object) =>
    api.call("POST", `/apis/admissionregistration.k8s.io/v1/${plural}`, {
      metadata: { name: "a" },
      ...object,
    });
  const rules = [
    {
      operations: ["CREATE"],
      apiGroups: [""],
      apiVersions: ["v1"],
      resources: ["serviceaccounts"],
    },
  ];
  const clientConfig = { url: `https://localhost:${mutating.port}`, caBundle: btoa(pki.ca) };
  await make("mutatingwebhookconfigurations", {
    webhooks: [
      {
        name: "a.example.com",
        clientConfig,
        rules,
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
      },
    ],
  });
  const may = (resource: string) =>
    `authorizer.group('').resource('${resource}').check('get').allowed()`;
  const validations = [{ expression: `${may("nodes")} && !${may("secrets")}` }];
  await make("validatingadmissionpolicies", {
    spec: { matchConstraints: { resourceRules: rules }, validations },
  });
  await make("validatingadmissionpolicybindings", {
    spec: { policyName: "a", validationActions: ["Deny"] },
  });
  expect(
    await code("jane", "POST", "/api/v1/namespaces/default/serviceaccounts", {
      metadata: { name: "a" },
    }),
  ).toBe(201);
  expect(reviews.at(-2)?.resourceAttributes?.resource).toBe("nodes");
  expect(calls).toBe(1);
});

test("an invalid configuration is rejected with the reason", async () => {
  const rows: [more: object, why: string][] = [
    [{ timeout: "1m" }, "must be > 0s and <= 30s"],
    [{ timeout: undefined }, "authorizers[0].timeout: Required value"],
    [{ failurePolicy: "Allow" }, 'supported values: "NoOpinion", "Deny"'],
    [
      { connectionInfo: { type: "KubeConfigFile", kubeConfigFile: "a" } },
      "must be an absolute path",
    ],
    [
      { matchConditionSubjectAccessReviewVersion: undefined },
      "required if match conditions are specified",
    ],
    [{ ttl: "1s" }, "unknown field"],
  ];
  for (const [more, why] of rows) expect(() => parseAuthorizationConfig(config(more))).toThrow(why);
  const path = join(dir, "wrong.json");
  writeFileSync(path, config({ matchConditions: [{ expression: "request.nobody == 'a'" }] }));
  await expect(Authorization.open(path)).rejects.toThrow(
    "authorizers[0].matchConditions[0].expression: Invalid value",
  );
});

test.each([
  ["list", "GET", ""],
  ["watch", "GET", "&watch=1&timeoutSeconds=1"],
  ["deletecollection", "DELETE", ""],
])("a webhook gets the label and field selectors of a %s", async (verb, method, more) => {
  const labels = encodeURIComponent("tier notin (b,a),!old,app=web,size>1");
  await code(
    "jane",
    method,
    `${MAPS}?labelSelector=${labels}&fieldSelector=metadata.name=b${more}`,
  );
  expect(reviews.at(-1)?.resourceAttributes).toEqual({
    verb,
    version: "v1",
    resource: "configmaps",
    namespace: "default",
    ...(method === "GET" && { name: "b" }),
    fieldSelector: { requirements: [{ key: "metadata.name", operator: "In", values: ["b"] }] },
    labelSelector: {
      requirements: [
        { key: "app", operator: "In", values: ["web"] },
        { key: "old", operator: "DoesNotExist" },
        { key: "tier", operator: "NotIn", values: ["a", "b"] },
      ],
    },
  });
});

test("a webhook gets the label selector of a SubjectAccessReview, and * for no version", async () => {
  const requirements = [{ key: "app", operator: "In", values: ["web"] }];
  const selectors = [
    { rawSelector: "app=web" },
    { requirements: [...requirements, { key: "size", operator: "Newer" }] },
  ];
  for (const [i, labelSelector] of selectors.entries()) {
    const user = `reviewed-${i}`;
    await api.call("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {
      spec: { user, resourceAttributes: { verb: "list", labelSelector } },
    });
    expect(reviews.at(-1)).toEqual({
      user,
      resourceAttributes: { verb: "list", version: "*", labelSelector: { requirements } },
    });
  }
});
