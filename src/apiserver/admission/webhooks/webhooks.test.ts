import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { AdmissionRequest, AdmissionResponse } from "../../../api/gen/admission/v1.ts";
import type { MutatingWebhook } from "../../../api/gen/admissionregistration/v1.ts";
import { stringifyJson } from "../../../platform/bigint-json.ts";
import { issueCertificate } from "../../../platform/crypto/certificate.ts";
import { startApiServer, type TestApiServer } from "../../../testing/api-server.ts";
import { defaultGates } from "../../../testing/default-version.ts";
import { untilTrue } from "../../../testing/until.ts";
import { parsePolicy } from "../../audit/mod.ts";
import { send } from "../../testing/raw-requests.ts";

const CONFIGURATIONS = "/apis/admissionregistration.k8s.io/v1";
const MAPS = "/api/v1/namespaces/default/configmaps";

let s: TestApiServer;
let hooks: Bun.Server<undefined>;
let caBundle: string;
const received: { path: string; timeout: string | null; request: AdmissionRequest }[] = [];
/** The webhook's response for each path. */
const answers: Record<
  string,
  (request: AdmissionRequest) => Partial<AdmissionResponse> | Response | Promise<Response>
> = {};
const created: string[] = [];
const directory = mkdtempSync(join(tmpdir(), "kubun-webhooks-"));

beforeAll(async () => {
  const times = {
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  const ca = issueCertificate({ commonName: "ca", isCa: true, ...times });
  const tls = issueCertificate(
    { commonName: "hook", hosts: ["127.0.0.1"], usages: ["serverAuth"], ...times },
    ca,
  );
  caBundle = Buffer.from(ca.cert).toString("base64");
  hooks = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls,
    async fetch(incoming) {
      const { request, ...review } = (await incoming.json()) as { request: AdmissionRequest };
      const { pathname: path, searchParams } = new URL(incoming.url);
      received.push({ path, timeout: searchParams.get("timeout"), request });
      const answer = await (answers[path]?.(request) ?? {});
      return answer instanceof Response
        ? answer
        : Response.json({ ...review, response: { uid: request.uid, allowed: true, ...answer } });
    },
  });
  const policy = parsePolicy(
    "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{ level: Request, verbs: [create] }]",
    () => {},
    defaultGates,
  );
  const file = {
    path: join(directory, "audit.log"),
    format: "json",
    maxSize: 1e9,
    maxAge: 0,
    maxBackups: 0,
  } as const;
  s = await startApiServer({
    enabledAdmission: ["AlwaysPullImages", "PodNodeSelector"],
    audit: { ...file, policy, compress: false, strict: false },
  });
  await s.call(
    "PATCH",
    "/api/v1/namespaces/default",
    { metadata: { labels: { team: "a" } } },
    "application/merge-patch+json",
  );
});
afterEach(async () => {
  for (const path of created.splice(0)) await s.call("DELETE", path);
  for (const path of Object.keys(answers)) delete answers[path];
  received.length = 0;
});
afterAll(async () => {
  hooks?.stop(true);
  await s?.[Symbol.asyncDispose]();
  rmSync(directory, { recursive: true });
});

type More = Partial<MutatingWebhook>;
const rule = {
  apiGroups: [""],
  apiVersions: ["v1"],
  resources: ["configmaps"],
  operations: ["CREATE", "UPDATE", "DELETE"] as never,
};
const webhook = (path: string, more: More = {}) => ({
  name: `${path}.example.com`,
  rules: [rule],
  sideEffects: "None",
  admissionReviewVersions: ["v1"],
  clientConfig: { url: `https://127.0.0.1:${hooks.port}/${path}`, caBundle },
  ...more,
});
async function configure(kind: "mutating" | "validating", name: string, ...webhooks: object[]) {
  const path = `${CONFIGURATIONS}/${kind}webhookconfigurations`;
  const { code, body, headers } = await s.call("POST", path, { metadata: { name }, webhooks });
  expect([code, body.message, headers.get("warning")]).toEqual([201, undefined, null]);
  created.push(`${path}/${name}`);
}
const patch = (...operations: object[]): Partial<AdmissionResponse> => ({
  patch: Buffer.from(stringifyJson(operations)).toString("base64"),
  patchType: "JSONPatch",
});
async function create(name: string, more: object = {}, query = "") {
  const result = await s.call("POST", MAPS + query, { metadata: { name }, ...more });
  if (result.code === 201 && !query) created.push(`${MAPS}/${name}`);
  return result;
}
const paths = () => received.map((a) => a.path);

test("a validating webhook receives the request and user, and can deny with a message", async () => {
  answers["/no"] = ({ operation }) =>
    operation === "DELETE"
      ? {}
      : { allowed: false, status: { metadata: {}, message: "not today", code: 418 } };
  await configure("validating", "v", webhook("no"));
  const { code, body } = await create("a", { data: { x: "1" } });
  expect([code, body.message]).toEqual([
    418,
    'admission webhook "no.example.com" denied the request: not today',
  ]);
  expect(received[0]!.request).toMatchObject({
    kind: { group: "", version: "v1", kind: "ConfigMap" },
    resource: { group: "", version: "v1", resource: "configmaps" },
    name: "a",
    namespace: "default",
    operation: "CREATE",
    dryRun: false,
    oldObject: null,
    userInfo: { username: "kubernetes-admin" },
    object: { kind: "ConfigMap", apiVersion: "v1", data: { x: "1" } },
  });
  answers["/no"] = () => ({ allowed: false });
  expect((await create("a")).body).toMatchObject({
    code: 400,
    message: 'admission webhook "no.example.com" denied the request without explanation',
  });
});

test.each([
  ["the patch null, as Go writes an empty one", { patchType: "JSONPatch", patch: btoa("null") }],
  ["null for each unset field", { patchType: null, patch: null, status: null, warnings: null }],
])("a mutating webhook that replies with %s changes nothing", async (_, answer) => {
  answers["/same"] = () => answer as Partial<AdmissionResponse>;
  await configure("mutating", "m", webhook("same"));
  expect((await create("a", { data: { x: "1" } })).body.data).toEqual({ x: "1" });
  expect((await s.call("DELETE", `${MAPS}/a`)).code).toBe(200);
  expect(paths()).toEqual(["/same", "/same"]);
});

test("a webhook whose allowed is the string false does not allow a request", async () => {
  answers["/text"] = () => ({ allowed: "false" as never });
  await configure("validating", "v", webhook("text"));
  expect((await create("a")).body.message).toEndWith(
    "json: cannot unmarshal string into Go struct field AdmissionResponse.response.allowed of type bool",
  );
});

test("a DELETE review contains the old object", async () => {
  await create("going", { data: { x: "1" } });
  answers["/keep"] = () => ({ allowed: false, status: { metadata: {}, message: "needed" } });
  await configure("validating", "v", webhook("keep"));
  expect((await s.call("DELETE", `${MAPS}/going`)).body.message).toBe(
    'admission webhook "keep.example.com" denied the request: needed',
  );
  expect(received[0]!.request).toMatchObject({
    operation: "DELETE",
    object: null,
    oldObject: { data: { x: "1" } },
  });
  created.reverse();
});

test("mutating webhooks change the object in the order of their configurations' names", async () => {
  const seen = (request: AdmissionRequest) =>
    (request.object as { data: Record<string, string> }).data;
  answers["/one"] = () => patch({ op: "add", path: "/data/one", value: "1" });
  answers["/two"] = (r) =>
    r.operation === "CREATE"
      ? patch({ op: "add", path: "/data/two", value: `after ${Object.keys(seen(r))}` })
      : {};
  await configure("mutating", "b", webhook("two"));
  await configure("mutating", "a", webhook("one"));
  const { body } = await create("m", { data: { x: "1" } });
  expect(body.data).toEqual({ x: "1", one: "1", two: "after x,one" });
  expect(paths()).toEqual(["/one", "/two"]);
  delete answers["/one"];
});

test("a webhook with IfNeeded is reinvoked once after later mutations", async () => {
  answers["/first"] = () => ({});
  answers["/second"] = () => patch({ op: "add", path: "/data", value: { late: "1" } });
  await configure(
    "mutating",
    "m",
    webhook("first", { reinvocationPolicy: "IfNeeded" }),
    webhook("second"),
  );
  await create("r");
  expect(paths()).toEqual(["/first", "/second", "/first"]);
  expect(received[2]!.request.object).toMatchObject({ data: { late: "1" } });
});

test("selectors, conditions and scope decide which requests a webhook gets", async () => {
  const condition = (expression: string) => ({ matchConditions: [{ name: "c", expression }] });
  const may = `authorizer.group("").resource("configmaps").namespace("default").check("create").allowed()`;
  await configure(
    "validating",
    "v",
    webhook("other-team", { namespaceSelector: { matchLabels: { team: "b" } } }),
    webhook("this-team", { namespaceSelector: { matchLabels: { team: "a" } } }),
    webhook("labelled", { objectSelector: { matchLabels: { l: "1" } } }),
    webhook("cluster", { rules: [{ ...rule, scope: "Cluster" }] }),
    webhook(
      "fits",
      condition(
        `request.userInfo.username == "kubernetes-admin" && object.metadata.name == "s" && ${may}`,
      ),
    ),
    webhook("misses", condition("has(object.data)")),
  );
  await create("s");
  expect(paths().sort()).toEqual(["/fits", "/this-team"]);
  await configure("validating", "w", webhook("broken", condition("object.data.x == '1'")));
  const { code, body } = await create("t");
  expect([code, body.message]).toEqual([
    403,
    `configmaps "t" is forbidden: expression 'object.data.x == '1'' resulted in error: no such key: data`,
  ]);
  await s.call("DELETE", created.pop()!);
});

test("objects and patches are converted for a webhook that matches another version", async () => {
  const scaler = {
    apiGroups: ["autoscaling"],
    apiVersions: ["v1"],
    resources: ["horizontalpodautoscalers"],
    operations: ["CREATE"] as never,
  };
  answers["/v1"] = () =>
    patch({ op: "replace", path: "/spec/targetCPUUtilizationPercentage", value: 70 });
  await configure(
    "mutating",
    "m",
    webhook("v1", { rules: [scaler] }),
    webhook("exact", { rules: [scaler], matchPolicy: "Exact" }),
  );
  const metrics = [
    {
      type: "Resource",
      resource: { name: "cpu", target: { type: "Utilization", averageUtilization: 50 } },
    },
  ];
  const spec = {
    maxReplicas: 3,
    scaleTargetRef: { kind: "Deployment", name: "d", apiVersion: "apps/v1" },
    metrics,
  };
  const path = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";
  const { body } = await s.call("POST", path, { metadata: { name: "h" }, spec });
  created.push(`${path}/h`);
  expect(paths()).toEqual(["/v1"]);
  expect(received[0]!.request).toMatchObject({
    kind: { version: "v1" },
    requestKind: { version: "v2" },
    object: { apiVersion: "autoscaling/v1" },
  });
  expect(body).toMatchObject({
    apiVersion: "autoscaling/v2",
    spec: { metrics: [{ resource: { target: { averageUtilization: 70 } } }] },
  });
});

test("a custom resource is converted to the webhook's version, and pruned afterwards", async () => {
  const schema = {
    openAPIV3Schema: {
      type: "object",
      properties: { spec: { type: "object", properties: { size: { type: "integer" } } } },
    },
  };
  const version = (name: string, storage: boolean) => ({ name, served: true, storage, schema });
  const names = { kind: "Widget", plural: "widgets" };
  const spec = {
    group: "a.example.com",
    scope: "Namespaced",
    names,
    versions: [version("v1", false), version("v2", true)],
  };
  const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
  expect(
    (await s.call("POST", definitions, { metadata: { name: "widgets.a.example.com" }, spec })).code,
  ).toBe(201);
  created.push(`${definitions}/widgets.a.example.com`);
  const path = "/apis/a.example.com/v2/namespaces/default/widgets";
  await untilTrue(async () => (await s.call("GET", path)).code === 200);
  const rules = [
    {
      apiGroups: ["a.example.com"],
      apiVersions: ["v1"],
      resources: ["widgets"],
      operations: ["CREATE", "UPDATE"] as never,
    },
  ];
  answers["/w"] = () => patch({ op: "add", path: "/spec", value: { size: 2, unknown: 1 } });
  await configure("mutating", "m", webhook("w", { rules }));
  const { code, body } = await s.call("POST", path, {
    apiVersion: "a.example.com/v2",
    kind: "Widget",
    metadata: { generateName: "w-" },
  });
  expect([code, body.apiVersion, body.spec]).toEqual([201, "a.example.com/v2", { size: 2 }]);
  expect(body.metadata.name).toStartWith("w-");
  expect(received[0]!.request.object).toMatchObject({
    apiVersion: "a.example.com/v1",
    metadata: { generateName: "w-", namespace: "default" },
  });
  expect(received[0]!.request.name).toBeUndefined();
  const change = { metadata: { labels: { a: "b" } } };
  const updated = await s.call(
    "PATCH",
    `${path}/${body.metadata.name}`,
    change,
    "application/merge-patch+json",
  );
  expect([updated.code, updated.body.spec, updated.body.metadata.labels]).toEqual([
    200,
    { size: 2 },
    { a: "b" },
  ]);
  // A double would round this integer.
  answers["/w"] = () => patch({ op: "add", path: "/spec/size", value: 9007199254740993n });
  const { text } = await send(s, {
    method: "PUT",
    path: `${path}/${body.metadata.name}`,
    body: updated.body,
  });
  expect(text).toContain('"size":9007199254740993');
});

test("built-in plugins reject a pod that a webhook changed after their last mutation", async () => {
  const namespace = "/api/v1/namespaces/pods";
  const annotations = { "scheduler.alpha.kubernetes.io/node-selector": "pool=a" };
  await s.call("POST", "/api/v1/namespaces", { metadata: { name: "pods", annotations } });
  await s.call("POST", `${namespace}/serviceaccounts`, { metadata: { name: "default" } });
  await s.call("POST", "/apis/node.k8s.io/v1/runtimeclasses", {
    metadata: { name: "r" },
    handler: "r",
    overhead: { podFixed: { cpu: "1" } },
  });
  await configure(
    "mutating",
    "m",
    webhook("late", { rules: [{ ...rule, resources: ["pods"] }], reinvocationPolicy: "IfNeeded" }),
  );
  const pod = {
    metadata: { name: "p" },
    spec: { runtimeClassName: "r", containers: [{ name: "c", image: "i" }] },
  };
  const errorAfterSetting = async (path: string, value: string): Promise<string> => {
    // RuntimeClass undoes the first patch, so the webhook is called again, after all built-in
    // plugins.
    const responses = [
      patch({ op: "remove", path: "/spec/overhead" }),
      patch({ op: "add", path, value }),
    ];
    answers["/late"] = () => responses.shift()!;
    return (await s.call("POST", `${namespace}/pods`, pod)).body.message;
  };
  expect(await errorAfterSetting("/spec/containers/0/imagePullPolicy", "Never")).toContain(
    'imagePullPolicy: Unsupported value: "Never"',
  );
  expect(await errorAfterSetting("/spec/nodeSelector/pool", "b")).toContain(
    "conflicts with its namespace node label selector",
  );
  expect(await errorAfterSetting("/spec/overhead/cpu", "2")).toContain("Overhead doesn't match");
  expect(await errorAfterSetting("/spec/serviceAccountName", "b")).toContain(
    'serviceaccount "b" not found',
  );
});

test("a failed call denies the request, unless failurePolicy is Ignore", async () => {
  answers["/down"] = () => new Response("broken", { status: 500 });
  answers["/slow"] = () => new Promise(() => undefined);
  answers["/patches"] = () => patch({ op: "remove", path: "/data" });
  await configure("validating", "ignored", webhook("down", { failurePolicy: "Ignore" }));
  expect((await create("f")).code).toBe(201);
  const refusal = async (path: string, more: More = {}) => {
    await configure("validating", "v", webhook(path, more));
    const { code, body } = await create("g");
    await s.call("DELETE", created.pop()!);
    return [code, body.message];
  };
  const failed = (path: string, why: string) => [
    500,
    `Internal error occurred: failed calling webhook "${path}.example.com": ${why}`,
  ];
  expect(await refusal("down")).toEqual(
    failed(
      "down",
      'failed to call webhook: an error on the server ("broken") has prevented the request from succeeding',
    ),
  );
  expect(await refusal("patches")).toEqual(
    failed(
      "patches",
      "received invalid webhook response: validating webhook may not return response.patch",
    ),
  );
  const url = `https://127.0.0.1:${hooks.port}/slow?timeout=1s`;
  expect(await refusal("slow", { timeoutSeconds: 1 })).toEqual(
    failed("slow", `failed to call webhook: Post "${url}": context deadline exceeded`),
  );
});

test("warnings reach the client, and the webhook sees the dryRun flag", async () => {
  answers["/warns"] = () => ({ warnings: ["old field"] });
  await configure("validating", "v", webhook("warns"));
  const { headers, code } = await create("d", {}, "?dryRun=All");
  expect([code, headers.get("warning")]).toEqual([201, '299 - "old field"']);
  expect(received[0]!.request.dryRun).toBe(true);
});

test("webhooks see subresource bodies, but not the resulting writes", async () => {
  const on = (...resources: string[]) => [
    { ...rule, apiGroups: ["*"], resources, operations: ["*"] as never },
  ];
  const subresources = [
    "deployments/scale",
    "pods/binding",
    "pods/eviction",
    "pods/status",
    "pods",
    "nodes/proxy",
  ];
  const template = {
    metadata: { labels: { a: "b" } },
    spec: { containers: [{ name: "c", image: "c" }] },
  };
  const spec = { replicas: 1, selector: { matchLabels: { a: "b" } }, template };
  const deployments = "/apis/apps/v1/namespaces/default/deployments";
  await s.call("POST", deployments, { metadata: { name: "d" }, spec });
  await s.call("POST", "/api/v1/namespaces/default/serviceaccounts", {
    metadata: { name: "default" },
  });
  const pods = "/api/v1/namespaces/default/pods";
  expect((await s.call("POST", pods, { ...template, metadata: { name: "p" } })).code).toBe(201);
  await configure("mutating", "m", webhook("no", { rules: on(...subresources) }));
  answers["/no"] = ({ operation, subResource }) => {
    if (operation === "CONNECT") return { allowed: false };
    return subResource === "scale"
      ? patch({ op: "replace", path: "/spec/replicas", value: 4 })
      : {};
  };
  const scaled = await s.call(
    "PATCH",
    `${deployments}/d/scale`,
    { spec: { replicas: 3 } },
    "application/merge-patch+json",
  );
  expect(scaled.body).toMatchObject({ kind: "Scale", spec: { replicas: 4 } });
  expect((await s.call("POST", `${pods}/p/binding`, { target: { name: "n" } })).code).toBe(201);
  expect((await s.call("POST", `${pods}/p/eviction`, {})).code).toBe(201);
  const { body } = await s.call("GET", "/api/v1/nodes/n/proxy/healthz");
  expect(body.message).toBe(
    'admission webhook "no.example.com" denied the request without explanation',
  );
  expect(
    received.map(
      ({ request: r }) => `${r.operation} ${r.resource.resource}/${r.subResource} ${r.kind.kind}`,
    ),
  ).toEqual([
    "UPDATE deployments/scale Scale",
    "CREATE pods/binding Binding",
    "CREATE pods/eviction Eviction",
    "CONNECT nodes/proxy NodeProxyOptions",
  ]);
  expect(received[0]!.request).toMatchObject({
    object: { spec: { replicas: 3 } },
    oldObject: { spec: { replicas: 1 } },
  });
});

test("webhooks are never called for their own configurations", async () => {
  answers["/all"] = () => ({ allowed: false });
  const all = {
    apiGroups: ["*"],
    apiVersions: ["*"],
    resources: ["*/*"],
    operations: ["*"] as never,
  };
  await configure("validating", "v", webhook("all", { rules: [all] }));
  expect((await s.call("DELETE", created.pop()!)).code).toBe(200);
  // The webhook also matches the API server's own writes, such as those of its Lease.
  expect(
    received.filter(({ request }) => request.resource.group === "admissionregistration.k8s.io"),
  ).toEqual([]);
});

test("an invalid configuration gets upstream's errors", async () => {
  const bad = {
    ...webhook("x", {
      name: "short",
      timeoutSeconds: 31,
      matchConditions: [{ name: "c", expression: "1" }],
    }),
    sideEffects: "Some",
    admissionReviewVersions: ["v2"],
    clientConfig: { url: "http://a.com" },
    rules: [{ ...rule, operations: ["*", "CREATE"], resources: ["pods/*", "pods/status"] }],
  };
  const { code, body } = await s.call("POST", `${CONFIGURATIONS}/validatingwebhookconfigurations`, {
    metadata: { name: "b" },
    webhooks: [bad],
  });
  expect(code).toBe(422);
  expect(
    body.details.causes.map((c: { field: string; message: string }) => `${c.field}: ${c.message}`),
  ).toEqual([
    'webhooks[0].name: Invalid value: "short": should be a domain with at least three segments separated by dots',
    `webhooks[0].rules[0].operations: Invalid value: ["*","CREATE"]: if '*' is present, must not specify other operations`,
    `webhooks[0].rules[0].resources[1]: Invalid value: "pods/status": if 'pods/*' is present, must not specify pods/status`,
    'webhooks[0].sideEffects: Unsupported value: "Some": supported values: "None", "NoneOnDryRun"',
    "webhooks[0].timeoutSeconds: Invalid value: 31: the timeout value must be between 1 and 30 seconds",
    `webhooks[0].clientConfig.url: Invalid value: "http": 'https' is the only allowed URL scheme; desired format: https://host[/path]`,
    'webhooks[0].matchConditions[0].expression: Invalid value: "1": must evaluate to bool but got int',
    'webhooks[0].admissionReviewVersions: Invalid value: ["v2"]: must include at least one of v1, v1beta1',
  ]);
});

test("the audit log records webhook mutations and annotations", async () => {
  const change = { op: "add", path: "/data", value: { a: "b" } };
  answers["/change"] = () => ({ ...patch(change), auditAnnotations: { why: "because" } });
  answers["/down"] = () => new Response("broken", { status: 500 });
  const down = webhook("down", { failurePolicy: "Ignore" });
  await configure("mutating", "m", down, webhook("change"));
  await configure("validating", "v", webhook("fine"), down);
  await create("audited");
  const last = readFileSync(join(directory, "audit.log"), "utf8").trimEnd().split("\n").at(-1)!;
  const { annotations } = JSON.parse(last) as { annotations: Record<string, string> };
  const of = (webhook: string) => ({ configuration: "m", webhook: `${webhook}.example.com` });
  expect(annotations).toEqual({
    "authorization.k8s.io/decision": "allow",
    "authorization.k8s.io/reason": "",
    "change.example.com/why": "because",
    "failed-open.mutation.webhook.admission.k8s.io/round_0_index_0": "down.example.com",
    "failed-open.validating.webhook.admission.k8s.io/round_0_index_1": "down.example.com",
    "mutation.webhook.admission.k8s.io/round_0_index_0": JSON.stringify({
      ...of("down"),
      mutated: false,
    }),
    "mutation.webhook.admission.k8s.io/round_0_index_1": JSON.stringify({
      ...of("change"),
      mutated: true,
    }),
    "patch.webhook.admission.k8s.io/round_0_index_1": JSON.stringify({
      ...of("change"),
      patch: [change],
      patchType: "JSONPatch",
    }),
  });
});

test("an invalid patch is not the client's error, and invalid managedFields are not stored", async () => {
  await configure("mutating", "spoils", webhook("spoils"));
  answers["/spoils"] = () => patch({ op: "add", path: "/data", value: 1 });
  expect((await s.call("POST", MAPS, { metadata: { name: "spoilt" } })).code).toBe(500);
  answers["/spoils"] = () =>
    patch({ op: "add", path: "/metadata/managedFields", value: [{ manager: "x" }] });
  const { body, headers } = await s.call("POST", `${MAPS}?dryRun=All&fieldManager=me`, {
    metadata: { name: "spoilt" },
    data: { a: "" },
  });
  expect(body.metadata.managedFields).toMatchObject([{ manager: "me", operation: "Update" }]);
  expect(headers.get("warning")).toMatch(
    /invalid state after admission.*: operation must be `Apply` or `Update`/,
  );
});

test("a webhook's timeout ends with the request's ?timeout=", async () => {
  const [long, short] = [{ timeoutSeconds: 30 }, { timeoutSeconds: 5 }];
  await configure("mutating", "timed", webhook("long", long), webhook("short", short));
  await s.call("POST", `${MAPS}?dryRun=All&timeout=19.9s`, { metadata: { name: "timed" } });
  expect(received.map(({ timeout }) => timeout)).toEqual([
    expect.stringMatching(/^(1\d|20)s$/),
    "5s",
  ]);
});

test("a CONNECT gets a webhook's warnings", async () => {
  const rules = [{ ...rule, resources: ["services/proxy"], operations: ["CONNECT" as const] }];
  await configure("validating", "warns", webhook("warns", { rules }));
  answers["/warns"] = () => ({ warnings: ["careful"] });
  const services = "/api/v1/namespaces/default/services";
  const spec = { ports: [{ port: 80 }] };
  await s.call("POST", services, { metadata: { name: "idle" }, spec });
  const { code, headers } = await s.call("GET", `${services}/idle/proxy/`);
  expect([code, headers.get("warning")]).toEqual([503, '299 - "careful"']);
});
