// Audit logging in a running server.
//
// @integration
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { lacks } from "../../testing/needs.ts";
import { eventually } from "../../testing/until.ts";
import { parsePolicy } from "./policy.ts";

const POLICY = `
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
omitManagedFields: true
rules:
- { level: None, nonResourceURLs: ["/healthz*"] }
- { level: None, resources: [{ resources: [events] }] }
- { level: Metadata, resources: [{ resources: [secrets] }] }
- { level: RequestResponse, namespaces: [team] }
- { level: Metadata }
`;

interface Event {
  readonly [field: string]: unknown;
  readonly stage: string;
  readonly verb: string;
  readonly requestURI: string;
  readonly annotations: Readonly<Record<string, string>>;
}

const directory = mkdtempSync(join(tmpdir(), "kubun-audit-"));
const path = join(directory, "logs/audit.log");
let s: TestApiServer;
beforeAll(async () => {
  const file = {
    path,
    format: "json",
    maxSize: 1e9,
    maxAge: 0,
    maxBackups: 0,
    compress: false,
    strict: false,
  } as const;
  s = await startApiServer({
    audit: { ...file, policy: parsePolicy(POLICY, () => {}, defaultGates) },
  });
  await s.call("POST", "/api/v1/namespaces", { metadata: { name: "team" } });
  await s.call("POST", "/api/v1/namespaces/team/serviceaccounts", {
    metadata: { name: "default" },
  });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true });
});

const all = () =>
  readFileSync(path, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Event);
/** The logged events for a request URI. */
const of = (uri: string) => all().filter((e) => e.requestURI === uri);

test("an event has the user, the response and the authorization reason", async () => {
  const uri = "/api/v1/namespaces/default/secrets";
  const { headers } = await s.call("POST", uri, {
    metadata: { name: "key" },
    stringData: { a: "secret" },
  });
  const [event, ...others] = of(uri);
  expect(others).toEqual([]);
  const { auditID, sourceIPs, userAgent, requestReceivedTimestamp, stageTimestamp, ...rest } =
    event!;
  expect(auditID).toBe(headers.get("audit-id"));
  expect(sourceIPs).toEqual(["127.0.0.1"]);
  expect(userAgent).toStartWith("Bun/");
  for (const time of [requestReceivedTimestamp, stageTimestamp])
    expect(time).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
  expect(rest).toEqual({
    kind: "Event",
    apiVersion: "audit.k8s.io/v1",
    level: "Metadata",
    stage: "ResponseComplete",
    requestURI: uri,
    verb: "create",
    user: {
      username: "kubernetes-admin",
      groups: ["system:masters", "system:authenticated"],
      extra: {
        "authentication.kubernetes.io/credential-id": [expect.stringMatching(/^X509SHA256=/)],
      },
    },
    objectRef: { resource: "secrets", namespace: "default", name: "key", apiVersion: "v1" },
    responseStatus: { metadata: {}, code: 201 },
    annotations: { "authorization.k8s.io/decision": "allow", "authorization.k8s.io/reason": "" },
  });
  expect(readFileSync(path, "utf8")).not.toContain("c2VjcmV0");
});

test.skipIf(lacks("kubectl"))(
  "bodies are logged according to the policy, without managedFields",
  async () => {
    const uri = "/api/v1/namespaces/team/configmaps";
    await s.call("POST", uri, { metadata: { name: "c" }, data: { a: "1" } });
    await s.call("PATCH", `${uri}/c`, { data: { a: "2" } }, "application/merge-patch+json");
    await s.kubectl(["get", "configmaps", "-n", "team"]);
    await s.call("DELETE", `${uri}/c`, {
      kind: "DeleteOptions",
      apiVersion: "v1",
      propagationPolicy: "Background",
    });
    const [created] = of(uri);
    expect(created).toMatchObject({
      requestObject: { kind: "ConfigMap", data: { a: "1" } },
      responseObject: { data: { a: "1" } },
    });
    expect(JSON.stringify(created)).not.toContain("managedFields");
    const [patched, deleted] = of(`${uri}/c`);
    expect(patched).toMatchObject({
      verb: "patch",
      requestObject: { data: { a: "2" } },
      responseObject: { data: { a: "2" } },
    });
    expect(deleted).toMatchObject({
      verb: "delete",
      requestObject: { propagationPolicy: "Background" },
      responseStatus: { status: "Success", details: { name: "c", kind: "configmaps" }, code: 200 },
    });
    expect(of(`${uri}?limit=500`)[0]).toMatchObject({
      verb: "list",
      responseObject: { kind: "Table" },
    });
  },
);

test("an issued token's credential ID is logged", async () => {
  const uri = "/api/v1/namespaces/team/serviceaccounts/default/token";
  const { body } = await s.call("POST", uri, { spec: {} });
  const { jti } = JSON.parse(Buffer.from(body.status.token.split(".")[1], "base64url").toString());
  expect(of(uri)[0]!.annotations["authentication.kubernetes.io/issued-credential-id"]).toBe(
    `JTI=${jti}`,
  );
  expect(Object.keys(body.status).sort()).toEqual(["expirationTimestamp", "token"]);
});

test.skipIf(lacks("kubectl"))("a denial is logged with its reason", async () => {
  const jane = await s.kubeconfigFor("jane");
  await s.kubectl(["get", "secrets", "key", "-n", "default"], { kubeconfig: jane, fails: true });
  expect(of("/api/v1/namespaces/default/secrets/key")[0]).toMatchObject({
    verb: "get",
    user: { username: "jane" },
    annotations: { "authorization.k8s.io/decision": "forbid" },
    responseStatus: { status: "Failure", reason: "Forbidden", code: 403 },
  });
  await fetch(`${s.server}/api/v1/nodes`, {
    headers: { authorization: "Bearer wrong" },
    tls: { ca: s.ca },
  });
  expect(of("/api/v1/nodes")).toMatchObject([
    { stage: "ResponseStarted", user: {}, responseStatus: { reason: "Unauthorized", code: 401 } },
  ]);
});

test.skipIf(lacks("kubectl"))("an impersonated request is logged with both users", async () => {
  await s.kubectl(["get", "nodes", "one", "--as=jane", "--as-group=ops"], { fails: true });
  expect(of("/api/v1/nodes/one")[0]).toMatchObject({
    user: { username: "kubernetes-admin" },
    impersonatedUser: { username: "jane", groups: ["ops", "system:authenticated"] },
  });
});

test("a watch is logged at its start and its end", async () => {
  const uri = "/api/v1/services?watch=true";
  const client = new AbortController();
  await fetch(s.server + uri, {
    tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
    signal: client.signal,
  });
  expect(of(uri).map((e) => [e.verb, e.stage])).toEqual([["watch", "ResponseStarted"]]);
  client.abort();
  await eventually(() =>
    expect(of(uri).map((e) => e.stage)).toEqual(["ResponseStarted", "ResponseComplete"]),
  );
});

test("requests at level None are not logged", async () => {
  await fetch(`${s.server}/healthz/ping`, { tls: { ca: s.ca } });
  await s.call("GET", "/api/v1/events");
  await s.call("GET", "/version");
  expect([...of("/healthz/ping"), ...of("/api/v1/events")]).toEqual([]);
  expect(of("/version")[0]).toMatchObject({ verb: "get", responseStatus: { code: 200 } });
});

test("policies and Pod Security add audit annotations", async () => {
  const group = "/apis/admissionregistration.k8s.io/v1";
  const rule = {
    apiGroups: [""],
    apiVersions: ["v1"],
    operations: ["CREATE"],
    resources: ["pods"],
  };
  await s.call("POST", `${group}/validatingadmissionpolicies`, {
    metadata: { name: "images" },
    spec: {
      matchConstraints: { resourceRules: [rule] },
      validations: [
        { expression: "true" },
        { expression: "object.spec.containers.all(c, c.image != 'old')", message: "too old" },
      ],
      auditAnnotations: [
        { key: "first", valueExpression: "string(object.spec.containers[0].image)" },
      ],
    },
  });
  await s.call("POST", `${group}/validatingadmissionpolicybindings`, {
    metadata: { name: "all" },
    spec: { policyName: "images", validationActions: ["Audit"] },
  });
  const labels = { "pod-security.kubernetes.io/audit": "baseline" };
  await s.call(
    "PATCH",
    "/api/v1/namespaces/team",
    { metadata: { labels } },
    "application/merge-patch+json",
  );
  const uri = "/api/v1/namespaces/team/pods";
  const { code } = await s.call("POST", uri, {
    metadata: { name: "p" },
    spec: { hostNetwork: true, containers: [{ name: "c", image: "old" }] },
  });
  expect(code).toBe(201);
  const { annotations } = of(uri)[0]!;
  expect(JSON.parse(annotations["validation.policy.admission.k8s.io/validation_failure"]!)).toEqual(
    [
      {
        message: "too old",
        policy: "images",
        binding: "all",
        expressionIndex: 1,
        validationActions: ["Audit"],
      },
    ],
  );
  expect(annotations["images/first"]).toBe("old");
  expect(annotations["pod-security.kubernetes.io/enforce-policy"]).toBe("privileged:latest");
  expect(annotations["pod-security.kubernetes.io/audit-violations"]).toBe(
    'would violate PodSecurity "baseline:latest": host namespaces (hostNetwork=true)',
  );
});

test("the failures of all policies with the action Audit are logged (kubernetes#140001)", async () => {
  const group = "/apis/admissionregistration.k8s.io/v1";
  const resourceRules = [
    { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["limitranges"] },
  ];
  for (const name of ["first", "second"]) {
    await s.call("POST", `${group}/validatingadmissionpolicies`, {
      metadata: { name },
      spec: { matchConstraints: { resourceRules }, validations: [{ expression: "false" }] },
    });
    await s.call("POST", `${group}/validatingadmissionpolicybindings`, {
      metadata: { name },
      spec: { policyName: name, validationActions: ["Audit"] },
    });
  }
  const uri = "/api/v1/namespaces/team/limitranges";
  await s.call("POST", uri, { metadata: { name: "a" }, spec: { limits: [] } });
  const failures = of(uri)[0]!.annotations["validation.policy.admission.k8s.io/validation_failure"];
  expect(JSON.parse(failures!)).toMatchObject([{ policy: "first" }, { policy: "second" }]);
});

test("a malformed patch is logged (kubernetes#139419)", async () => {
  const uri = "/api/v1/namespaces/team/serviceaccounts/default?fieldManager=malformed";
  await fetch(s.server + uri, {
    method: "PATCH",
    headers: { "content-type": "application/merge-patch+json" },
    body: "{",
    tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
  });
  expect(of(uri)).toMatchObject([{ responseStatus: { code: 400 } }]);
});
