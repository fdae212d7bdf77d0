import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { readAdmissionConfig } from "./configuration.ts";
import { KeyedRateLimiter } from "./event-rate-limit.ts";

/** The requests that the image policy webhook received. */
const reviews: { containers: { image: string }[] }[] = [];
const webhook = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  async fetch(request) {
    const { spec } = (await request.json()) as { spec: (typeof reviews)[number] };
    reviews.push(spec);
    const allowed = spec.containers.every(({ image }) => image.startsWith("good/"));
    return Response.json({ status: { allowed, reason: allowed ? "" : "not ours" } });
  },
});
const directory = mkdtempSync(join(tmpdir(), "kubun-admission-"));
const read = (path: string) => readFileSync(path, "utf8");
const config = (...plugins: string[]) => {
  const path = join(directory, "admission.yaml");
  writeFileSync(
    path,
    `apiVersion: apiserver.config.k8s.io/v1\nkind: AdmissionConfiguration\nplugins:\n${plugins.join("\n")}`,
  );
  return readAdmissionConfig(path, read, defaultGates);
};

const all = [
  `- name: EventRateLimit
  configuration:
    apiVersion: eventratelimit.admission.k8s.io/v1alpha1
    kind: Configuration
    limits: [{ type: Namespace, qps: 1, burst: 2 }]`,
  "- { name: ImagePolicyWebhook, path: images.yaml }",
  `- name: PodNodeSelector
  configuration: { podNodeSelectorPluginConfig: { clusterDefaultNodeSelector: pool=b, picky: pool=b } }`,
  `- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1
    kind: PodSecurityConfiguration
    defaults: { enforce: baseline }
    exemptions: { namespaces: [free] }`,
  `- name: ResourceQuota
  configuration:
    apiVersion: apiserver.config.k8s.io/v1
    kind: ResourceQuotaConfiguration
    limitedResources:
    - resource: pods
      matchScopes: [{ scopeName: PriorityClass, operator: In, values: [system-cluster-critical] }]
    - { resource: secrets, matchContains: [count/secrets] }`,
];

let s: TestApiServer;
beforeAll(async () => {
  const server = `http://127.0.0.1:${webhook.port}`;
  const kubeconfig = {
    clusters: [{ name: "a", cluster: { server } }],
    contexts: [{ name: "a", context: { cluster: "a" } }],
    "current-context": "a",
  };
  writeFileSync(join(directory, "webhook.kubeconfig"), JSON.stringify(kubeconfig));
  writeFileSync(
    join(directory, "images.yaml"),
    "imagePolicy: { kubeConfigFile: webhook.kubeconfig, allowTTL: 60 }",
  );
  s = await startApiServer({
    enabledAdmission: [
      "EventRateLimit",
      "ImagePolicyWebhook",
      "NamespaceAutoProvision",
      "PodNodeSelector",
    ],
    disabledAdmission: ["ServiceAccount"],
    admissionConfig: await config(...all),
  });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
  webhook.stop(true);
  rmSync(directory, { recursive: true, force: true });
});

const make = async (plural: string, object: object, namespace = "default") =>
  s.call("POST", `/api/v1/namespaces/${namespace}/${plural}`, object);
const pod = async (name: string, spec: object = {}, namespace?: string) => {
  const { code, body } = await make(
    "pods",
    { metadata: { name }, spec: { containers: [{ name: "c", image: "good/a" }], ...spec } },
    namespace,
  );
  return code === 201
    ? (body as { spec: { nodeSelector?: object } }).spec
    : (body as { message: string }).message;
};

test("a missing namespace is created for its first object, except in a dry run", async () => {
  expect((await make("configmaps?dryRun=All", { metadata: { name: "a" } }, "later")).code).toBe(
    404,
  );
  expect((await make("configmaps", { metadata: { name: "a" } }, "later")).code).toBe(201);
  expect((await s.call("GET", "/api/v1/namespaces/later")).body).toMatchObject({
    status: { phase: "Active" },
  });
});

test("events are rate limited per namespace", async () => {
  const event = (name: string) => ({
    metadata: { name },
    involvedObject: { namespace: "default" },
  });
  const codes: number[] = [];
  for (const name of ["a", "b", "c"]) codes.push((await make("events", event(name))).code);
  expect(codes).toEqual([201, 201, 429]);
  expect(
    (
      await make(
        "events",
        { metadata: { name: "a" }, involvedObject: { namespace: "free" } },
        "free",
      )
    ).code,
  ).toBe(201);
});

test("a token bucket refills up to its burst, and an evicted one starts full", () => {
  const buckets = new KeyedRateLimiter({ type: "User", qps: 2, burst: 2, cacheSize: 1 });
  const takes = (...times: number[]) => times.map((now) => buckets.tryAccept("jane", now));
  expect(takes(0, 0, 0, 400, 500, 500)).toEqual([true, true, false, false, true, false]);
  expect(takes(60_000, 60_000, 60_000)).toEqual([true, true, false]);
  buckets.tryAccept("john", 60_000);
  expect(takes(60_000)).toEqual([true]);
});

test("the image policy webhook decides on images, and its response is cached", async () => {
  expect(await pod("good")).toMatchObject({ containers: [{ image: "good/a" }] });
  await pod("good-too");
  expect(reviews.filter(({ containers }) => containers[0]!.image === "good/a")).toHaveLength(1);
  expect(await pod("bad", { containers: [{ name: "c", image: "bad/a" }] })).toBe(
    'pods "bad" is forbidden: image policy webhook backend denied one or more images: not ours',
  );
});

test("pods get the default node selector, and must match the namespace's allowlist", async () => {
  expect(await pod("placed")).toMatchObject({ nodeSelector: { pool: "b" } });
  expect(await pod("lost", { nodeSelector: { disk: "ssd" } }, "picky")).toContain(
    "labels conflict with its namespace whitelist",
  );
});

test("unlabeled namespaces get the default Pod Security level, unless exempt", async () => {
  expect(await pod("host", { hostNetwork: true })).toContain(
    'violates PodSecurity "baseline:latest"',
  );
  expect(await pod("host", { hostNetwork: true }, "free")).toMatchObject({ hostNetwork: true });
});

test("a limited resource needs a covering quota", async () => {
  expect(await pod("vital", { priorityClassName: "system-cluster-critical" })).toContain(
    "insufficient quota to match these scopes: [{PriorityClass In [system-cluster-critical]}]",
  );
  expect((await make("secrets", { metadata: { name: "a" } })).body).toMatchObject({
    message: 'secrets "a" is forbidden: insufficient quota to consume: count/secrets',
  });
});

describe("an invalid configuration file is rejected with the reason", () => {
  const rows: [plugin: string, why: string][] = [
    ["- { name: Priority, configuration: {} }", 'plugin "Priority" has no configuration in kubun'],
    [
      "- { name: EventRateLimit, configuration: { apiVersion: eventratelimit.admission.k8s.io/v1alpha1, kind: Configuration } }",
      'plugin "EventRateLimit": limits: Invalid value: []: must not be empty',
    ],
    [
      "- { name: ImagePolicyWebhook, configuration: {} }",
      "imagePolicy.kubeConfigFile: Required value",
    ],
    ["- { name: PodNodeSelector, configuration: { selectors: {} } }", 'unknown field "selectors"'],
    ["- { name: PodSecurity, path: none.yaml }", "none.yaml"],
  ];
  for (const [plugin, why] of rows) test(why, () => expect(config(plugin)).rejects.toThrow(why));
});

test("PodSecurity warns that it ignores the labels of an exempt namespace", async () => {
  const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
  await s.call("POST", "/api/v1/namespaces", { metadata: { name: "free" } });
  const merge = "application/merge-patch+json";
  const path = "/api/v1/namespaces/free?dryRun=All";
  const { headers } = await s.call("PATCH", path, { metadata: { labels } }, merge);
  expect(headers.get("warning")).toContain(
    "is exempt from Pod Security, and the policy (enforce=restricted:latest) will be ignored",
  );
});

test("an empty name among PodSecurity's exemptions is refused", async () => {
  const plugin = all[3]!.replace("namespaces: [free]", 'runtimeClasses: [""]');
  await expect(config(plugin)).rejects.toThrow("exemptions.runtimeClasses[0]: Invalid value");
});
