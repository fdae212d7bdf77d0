import { afterEach, beforeEach, expect, test } from "bun:test";
import { loopbackUser } from "../../apiserver/model/request.ts";
import { builtin, pods, serviceAccounts } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { freePort } from "../../testing/ports.ts";
import { eventually } from "../../testing/until.ts";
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
  const scheduler = { name: "system:kube-scheduler", groups: [] };
  const { problems, notTested } = await newPodProblems(
    api,
    server.api.transport(scheduler),
    "node-1",
  );
  return [...problems.map(({ message }) => message), ...notTested];
}

const metadata = { name: "guard" };
const rulesFor = (resource: string) => [
  { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: [resource] },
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

test("a policy that demands something of pods is no error, but keeps them from being tested", async () => {
  await createPolicy("pods", "has(object.metadata.labels)");
  await eventually(async () =>
    expect(await messages()).toEqual([
      expect.stringMatching(/^whether new pods are admitted.*guard/),
    ]),
  );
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
