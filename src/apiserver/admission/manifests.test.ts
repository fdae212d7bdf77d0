import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FeatureGates } from "../../api/features/gates.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { readAdmissionConfig } from "./configuration.ts";
import { ManifestDirectory } from "./manifests.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-manifests-"));
afterAll(() => rmSync(root, { recursive: true }));

const gates = new FeatureGates({}, "1.37");
const API_VERSION = "admissionregistration.k8s.io/v1";
const rule = (group: string, resource: string) => ({
  operations: ["CREATE"],
  apiGroups: [group],
  apiVersions: ["*"],
  resources: [resource],
});
const policy = (name = "p.static.k8s.io", spec: object = {}) => ({
  apiVersion: API_VERSION,
  kind: "ValidatingAdmissionPolicy",
  metadata: { name },
  spec: {
    matchConstraints: { resourceRules: [rule("admissionregistration.k8s.io", "*")] },
    validations: [{ expression: "false", message: "frozen" }],
    ...spec,
  },
});
const binding = {
  apiVersion: API_VERSION,
  kind: "ValidatingAdmissionPolicyBinding",
  metadata: { name: "b.static.k8s.io" },
  spec: { policyName: "p.static.k8s.io", validationActions: ["Deny"] },
};
const webhooks = (clientConfig: object) => ({
  apiVersion: API_VERSION,
  kind: "ValidatingWebhookConfiguration",
  metadata: { name: "w.static.k8s.io" },
  webhooks: [
    {
      name: "w.example.com",
      clientConfig,
      rules: [rule("", "secrets")],
      sideEffects: "NoneOnDryRun",
      admissionReviewVersions: ["v1"],
    },
  ],
});
const kinds = [
  "ValidatingAdmissionPolicy",
  "ValidatingAdmissionPolicyBinding",
  "ValidatingWebhookConfiguration",
] as const;

const write = (dir: string, ...objects: object[]) =>
  writeFileSync(join(dir, "a.yaml"), objects.map((o) => JSON.stringify(o)).join("\n---\n"));

function directory(...objects: object[]): string {
  const dir = mkdtempSync(join(root, "d"));
  write(dir, ...objects);
  return dir;
}

function configure(
  features: FeatureGates,
  ...plugins: [name: string, kind: string, staticManifestsDir: string][]
) {
  const config = "apiserver.config.k8s.io/v1";
  const list = plugins.map(([name, kind, staticManifestsDir]) => ({
    name,
    configuration: { apiVersion: config, kind, staticManifestsDir },
  }));
  const path = join(
    directory({ apiVersion: config, kind: "AdmissionConfiguration", plugins: list }),
    "a.yaml",
  );
  return readAdmissionConfig(path, (file) => readFileSync(file, "utf8"), features);
}

test("webhooks and policies from files apply, also to admission configurations, and are not in the API", async () => {
  // The webhook does not speak TLS, so each call fails.
  await using peer = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
  const admissionConfig = await configure(
    gates,
    [
      "ValidatingAdmissionPolicy",
      "ValidatingAdmissionPolicyConfiguration",
      directory(policy(), binding),
    ],
    [
      "ValidatingAdmissionWebhook",
      "WebhookAdmissionConfiguration",
      directory(webhooks({ url: `https://127.0.0.1:${peer.port}` })),
    ],
  );
  await using s = await startApiServer({ kubernetesVersion: "1.37", admissionConfig });
  const policies = `/apis/${API_VERSION}/validatingadmissionpolicies`;
  expect((await s.call("POST", policies, policy("mine"))).body.message).toContain(
    "with binding 'b.static.k8s.io' denied request: frozen",
  );
  expect((await s.call("GET", policies)).body.items).toEqual([]);
  const secret = await s.call("POST", "/api/v1/namespaces/default/secrets", {
    metadata: { name: "a" },
  });
  expect(secret.body.message).toContain('failed calling webhook "w.example.com"');
});

test("staticManifestsDir needs its gate and an absolute path", async () => {
  const plugin = (dir: string): [string, string, string] => [
    "ValidatingAdmissionWebhook",
    "WebhookAdmissionConfiguration",
    dir,
  ];
  await expect(configure(new FeatureGates({}, "1.36"), plugin(root))).rejects.toThrow(
    "needs the feature gate ManifestBasedAdmissionControlConfig",
  );
  await expect(configure(gates, plugin("relative"))).rejects.toThrow(
    "must be an absolute file path",
  );
});

test.each([
  [[policy("p")], 'must have a name ending with ".static.k8s.io"'],
  [[policy(), { kind: "List", items: [policy()] }], "duplicate name"],
  [[binding], "does not exist in the manifest directory"],
  [
    [policy(undefined, { paramKind: { apiVersion: "v1", kind: "ConfigMap" } })],
    "spec.paramKind is not supported",
  ],
  [[policy(undefined, { validations: [{ expression: "1 +" }] })], "compilation failed"],
  [[policy(undefined, { typo: 1 })], 'unknown field "spec.typo"'],
  [[webhooks({ service: { name: "a", namespace: "b" } })], "clientConfig.service is not supported"],
  [[{ apiVersion: "v1", kind: "Pod" }], "unsupported resource type"],
])("a wrong manifest is refused: %#", (objects, message) => {
  expect(() => new ManifestDirectory(directory(...objects), kinds, gates)).toThrow(message);
});

test("changed files are loaded, and wrong ones leave the previous manifests in force", () => {
  const dir = directory(policy());
  let now = 0;
  const manifests = new ManifestDirectory(dir, kinds, gates, () => now);
  const namesAfter = (...objects: object[]) => {
    write(dir, ...objects);
    now += 1000;
    return manifests
      .objectsOfKind("ValidatingAdmissionPolicy")
      .map(({ metadata }) => metadata.name);
  };
  expect(namesAfter(policy("q.static.k8s.io"))).toEqual(["q.static.k8s.io"]);
  expect(namesAfter(policy("wrong"))).toEqual(["q.static.k8s.io"]);
  expect(namesAfter()).toEqual([]);
});

test.each([
  ["StaticFirst", "w.example.com"],
  ["StaticLast", "a.example.com"],
  ["ByName", "a.example.com"],
] as const)("with staticOrder %s, the first mutating webhook is %s", async (order, first) => {
  await using peer = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response() });
  const own = {
    ...webhooks({ url: `https://127.0.0.1:${peer.port}` }),
    kind: "MutatingWebhookConfiguration",
  };
  const files = new ManifestDirectory(directory(own), ["MutatingWebhookConfiguration"], gates);
  const admissionConfig = {
    MutatingAdmissionWebhook: { objectsOfKind: (kind: string) => files.objectsOfKind(kind), order },
  };
  await using s = await startApiServer({ kubernetesVersion: "1.38", admissionConfig });
  const stored = {
    metadata: { name: "a" },
    webhooks: [{ ...own.webhooks[0], name: "a.example.com" }],
  };
  await s.call("POST", `/apis/${API_VERSION}/mutatingwebhookconfigurations`, stored);
  const secret = await s.call("POST", "/api/v1/namespaces/default/secrets", {
    metadata: { name: "a" },
  });
  expect(secret.body.message).toContain(`failed calling webhook "${first}"`);
});
