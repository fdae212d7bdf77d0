import { afterAll, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";

const NAMESPACE = "/api/v1/namespaces/default";
const container = { name: "c", image: "i" };
const withEnv = {
  name: "e",
  image: "i",
  env: [{ name: "A", valueFrom: { secretKeyRef: { name: "other", key: "k" } } }],
};
const mounting = (secretName: string): object => ({
  volumes: [{ name: "v", secret: { secretName } }],
});
let server: TestApiServer;

beforeAll(async () => {
  server = await startApiServer();
  for (const [name, isEnforced] of Object.entries({ default: "true", unlimited: "false" })) {
    const metadata = {
      name,
      annotations: { "kubernetes.io/enforce-mountable-secrets": isEnforced },
    };
    await server.call("POST", `${NAMESPACE}/serviceaccounts`, {
      metadata,
      secrets: [{ name: "listed" }],
    });
  }
});
afterAll(() => server?.[Symbol.asyncDispose]());

const createPod = (spec: object, metadata?: object) =>
  server.call("POST", `${NAMESPACE}/pods`, {
    metadata: { generateName: "p", ...metadata },
    spec: { containers: [container], ...spec },
  });

test("a pod may mount a listed Secret, or any Secret if the list is not enforced", async () => {
  expect((await createPod(mounting("listed"))).code).toBe(201);
  expect((await createPod({ ...mounting("other"), serviceAccountName: "unlimited" })).code).toBe(
    201,
  );
});

test.each<[string, object]>([
  ['volume with secret.secretName="other"', mounting("other")],
  ["init container e with envVar A", { initContainers: [withEnv] }],
  [
    "container c with envFrom",
    { containers: [{ ...container, envFrom: [{ secretRef: { name: "other" } }] }] },
  ],
  ['imagePullSecrets[0].name="listed"', { imagePullSecrets: [{ name: "listed" }] }],
])("enforce-mountable-secrets rejects %s", async (message, spec) => {
  expect((await createPod(spec)).body).toMatchObject({
    code: 403,
    message: expect.stringContaining(message),
  });
});

test("enforce-mountable-secrets also applies to ephemeral containers", async () => {
  await createPod({}, { name: "debugged" });
  const change = { spec: { ephemeralContainers: [withEnv] } };
  const { body } = await server.call(
    "PATCH",
    `${NAMESPACE}/pods/debugged/ephemeralcontainers`,
    change,
    "application/merge-patch+json",
  );
  expect(body.message).toStartWith("ephemeral container e with envVar A");
});

test.each<[string, object]>([
  ["reference service accounts", { serviceAccountName: "default" }],
  ["reference secrets", mounting("listed")],
  [
    "use ServiceAccountToken",
    { volumes: [{ name: "v", projected: { sources: [{ serviceAccountToken: { path: "a" } }] } }] },
  ],
])("a mirror pod may not %s", async (message, spec) => {
  const { body } = await createPod(
    { nodeName: "n", ...spec },
    { annotations: { "kubernetes.io/config.mirror": "a" } },
  );
  expect(body).toMatchObject({ code: 403, message: expect.stringContaining(message) });
});

test("a pod in a new namespace waits for the default ServiceAccount", async () => {
  const path = "/api/v1/namespaces/new";
  const create = (name: string, spec?: object) =>
    server.call("POST", `${path}/pods`, {
      metadata: { name },
      spec: { containers: [container], ...spec },
    });
  await server.call("POST", "/api/v1/namespaces", { metadata: { name: "new" } });
  const early = create("early");
  // No controller creates any other ServiceAccount, so this pod is rejected without a wait.
  expect((await create("other", { serviceAccountName: "other" })).code).toBe(403);
  await server.call("POST", `${path}/serviceaccounts`, { metadata: { name: "default" } });
  expect((await early).code).toBe(201);
});
