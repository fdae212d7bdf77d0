import { afterEach, beforeEach, expect, test } from "bun:test";
import { loopbackUser } from "../../apiserver/model/request.ts";
import { builtin, pods, serviceAccounts } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { testPki } from "../../testing/certificates.ts";
import { freePort } from "../../testing/ports.ts";
import { eventually } from "../../testing/until.ts";
import { samplePod } from "./dry-run.ts";
import { newPodProblems } from "./new-pods.ts";

let server: TestApiServer;
let api: ApiTransport;

beforeEach(async () => {
  server = await startApiServer();
  api = server.api.transport(loopbackUser);
  for (const namespace of ["default", "kube-public"])
    await api.create({ ...serviceAccounts, namespace }, { metadata: { name: "default" } });
});
afterEach(() => server[Symbol.asyncDispose]());

async function messages(): Promise<string[]> {
  const as = (name: string, groups: string[] = []) =>
    server.api.transport({ name, groups: [...groups, "system:masters"] });
  const { problems, notTested } = await newPodProblems(api, as, "node-1");
  return [...problems.map(({ message }) => message), ...notTested];
}

const metadata = { name: "guard" };
const rulesFor = (resource: string) => [
  {
    apiGroups: ["*"],
    apiVersions: ["v1"],
    operations: ["CREATE", "UPDATE"],
    resources: [resource],
  },
];
const policies = builtin("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy");

async function createPolicy(resource: string, expression: string): Promise<void> {
  const matchConstraints = { resourceRules: rulesFor(resource) };
  await api.create(policies, {
    metadata,
    spec: { matchConstraints, validations: [{ expression }] },
  });
  await api.create(builtin("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding"), {
    metadata,
    spec: { policyName: "guard", validationActions: ["Deny"] },
  });
}

test("a policy that denies every Binding is an error, unless it admits the scheduler or other namespaces", async () => {
  expect(await messages()).toEqual([]);
  await createPolicy("pods/binding", "true");
  const setExpression = (expression: string) =>
    api.patch({ ...policies, ...metadata }, "merge", { spec: { validations: [{ expression }] } });
  for (const expression of [
    "request.userInfo.username == 'system:kube-scheduler'",
    "request.namespace != 'default'",
  ]) {
    await setExpression("false");
    await eventually(async () =>
      expect(await messages()).toEqual([
        expect.stringMatching(/^no new pod can be bound.*'guard'/),
      ]),
    );
    await setExpression(expression);
    await eventually(async () => expect(await messages()).toEqual([]));
  }
  expect((await api.list(pods)).items).toEqual([]);
});

const createPod = (labels = {}) =>
  api.create(
    { ...pods, namespace: "default" },
    { metadata: { name: "web", labels }, spec: { ...samplePod.spec, nodeName: "node-1" } },
  );

const expectMessages = (...patterns: RegExp[]) =>
  eventually(async () =>
    expect(await messages()).toEqual(patterns.map((pattern) => expect.stringMatching(pattern))),
  );

const UNTESTED = /^whether new pods are admitted.*guard/;

test.each([
  ["pods", "false", /^no new pod can be created.*'guard'/],
  ["pods", "request.namespace == 'kube-system'", /^no new pod can be created/],
  ["pods", "has(object.metadata.labels)", UNTESTED],
  ["pods", "request.userInfo.username.endsWith('-controller')", UNTESTED],
  ["pods/status", "false", /^no new pod can be reported as running.*'guard'/],
  ["pods/status", "!('system:nodes' in request.userInfo.groups)", /^no new pod can be reported/],
  ["pods/status", "request.namespace != 'default'", /^admission in the namespace default blocks/],
  ["endpointslices", "false", /^no new pod can be added to a Service.*'guard'/],
  ["serviceaccounts/token", "false", /^no new pod can be given a service account token/],
])("a policy for %s with the rule %s gives %p", async (resource, expression, pattern) => {
  await createPod();
  await createPolicy(resource, expression);
  await expectMessages(pattern);
});

test.each([
  ["pods/status", "'system:nodes' in request.userInfo.groups"],
  ["endpointslices", "request.userInfo.username.endsWith('endpointslice-controller')"],
  ["endpointslices", "'team' in object.metadata.labels"],
  ["serviceaccounts/token", "'system:nodes' in request.userInfo.groups"],
])("a policy for %s with the rule %s is no problem", async (resource, expression) => {
  await createPod();
  await createPolicy(resource, "false");
  await expectMessages(/^no new pod/);
  await api.patch({ ...policies, ...metadata }, "merge", {
    spec: { validations: [{ expression }] },
  });
  await expectMessages();
});

test("a dead webhook for pods is an error, unless it is one namespace's", async () => {
  const configurations = builtin("admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration");
  const webhook = {
    name: "dead.example.com",
    clientConfig: { url: `https://127.0.0.1:${await freePort()}` },
    rules: rulesFor("pods"),
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
  };
  await api.create(configurations, { metadata, webhooks: [webhook] });
  await eventually(async () =>
    expect(await messages()).toEqual([expect.stringMatching(/^no new pod can be created.*dead/)]),
  );
  const namespaceSelector = { matchLabels: { "kubernetes.io/metadata.name": "default" } };
  await api.patch({ ...configurations, ...metadata }, "merge", {
    webhooks: [{ ...webhook, namespaceSelector }],
  });
  await eventually(async () => expect(await messages()).toEqual([]));
});

test("a webhook that denies the sample pod is an error, unless it admits a copy of a user's pod", async () => {
  const pki = testPki();
  let label = "team";
  using webhook = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: pki.issue("webhook"),
    async fetch(request) {
      const { apiVersion, kind, request: review } = await request.json();
      const allowed = label in (review.object.metadata.labels ?? {});
      return Response.json({ apiVersion, kind, response: { uid: review.uid, allowed } });
    },
  });
  await createPod({ team: "a" });
  await api.create(builtin("admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration"), {
    metadata,
    webhooks: [
      {
        name: "guard.example.com",
        clientConfig: { url: `https://localhost:${webhook.port}/`, caBundle: btoa(pki.ca) },
        rules: rulesFor("pods"),
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
      },
    ],
  });
  await expectMessages(UNTESTED);
  label = "none";
  await expectMessages(/^no new pod can be created.*guard/);
});
