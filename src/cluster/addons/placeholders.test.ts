// @integration
import { afterEach, beforeEach, expect, test } from "bun:test";
import { builtin, endpoints, services } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";
import { createPlaceholderServices, removeMetricsServices } from "./metrics-services.ts";

const namespace = "kube-system";
const name = "kube-scheduler";
const collection = { ...services, namespace };
const target = { ...collection, name };
const header = { apiVersion: "v1", kind: "Service", metadata: { name } };
const own = { ...header, spec: { ports: [{ name: "web", port: 80 }] } };

let server: TestApiServer;
let api: ApiTransport;

beforeEach(async () => {
  server = await startApiServer();
  api = server.api.transport({ name: "admin", groups: ["system:masters"] });
  await createPlaceholderServices(api);
});
afterEach(() => server[Symbol.asyncDispose]());

async function statusFor(userAgent: string): Promise<number> {
  const url = `${server.server}/api/v1/namespaces/${namespace}/services/${name}`;
  const tls = { ca: server.ca, ...server.admin };
  return (await fetch(url, { headers: { "user-agent": userAgent }, tls })).status;
}

test("Helm misses a placeholder until it is edited", async () => {
  expect([await statusFor("Helm/3.19.0"), await statusFor("kubectl/v1.35.0")]).toEqual([404, 200]);
  const { uid } = (await api.get(target)).metadata;
  const label = { ...header, metadata: { name, labels: { team: "a" } } };
  expect(await api.patch(target, "apply", label, { fieldManager: "test" })).toMatchObject({
    metadata: { uid, labels: { team: "a" } },
  });
  expect(await statusFor("Helm/3.19.0")).toBe(200);
  expect(await api.create(collection, own).catch(String)).toContain("already exists");
});

test("an apply gives the user's Service, with nothing of the placeholder", async () => {
  const applied = await api.patch(target, "apply", own, { fieldManager: "test" });
  expect(applied).toMatchObject(own);
  expect(JSON.stringify(applied)).not.toMatch(/kubun|selector|"clusterIP":"None"/);
});

test("a dry run and an invalid Service leave the placeholder", async () => {
  const before = await api.get(target);
  expect(await api.create(collection, own, { dryRun: true })).toMatchObject(own);
  expect(await api.create(collection, header).catch(String)).toContain("is invalid");
  expect(await api.get(target)).toEqual(before);
});

test("the user's Endpoints replace a placeholder's, even if no controller runs", async () => {
  const at = { ...endpoints, namespace };
  const { labels } = (await api.get(target)).metadata;
  await api.create(at, { metadata: { name, labels } });
  expect(await statusFor("kubectl")).toBe(200);
  expect((await api.create(at, { metadata: { name } })).metadata.labels).toBeUndefined();
  expect(await statusFor("kubectl")).toBe(404);
});

test("disabling the add-on removes placeholders", async () => {
  await removeMetricsServices(api);
  expect((await api.list(collection)).items).toEqual([]);
});

test("a used cluster gets no placeholder beside the user's Endpoints or metrics Service", async () => {
  await removeMetricsServices(api);
  await api.create({ ...endpoints, namespace }, { metadata: { name } });
  const metadata = { name: "own", labels: { "app.kubernetes.io/name": "kube-controller-manager" } };
  await api.create(collection, { ...own, metadata });
  await createPlaceholderServices(api);
  expect((await api.list(collection)).items).toMatchObject([{ metadata }]);
});

test("placeholders that admission refuses fail no start, and come with a later one", async () => {
  await removeMetricsServices(api);
  const hooks = builtin("admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration");
  const hook = {
    name: "down.example.com",
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
    clientConfig: { service: { namespace, name: "absent" } },
    rules: [
      { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["services"] },
    ],
  };
  await api.create(hooks, { metadata: { name: "down" }, webhooks: [hook] });
  await eventually(async () =>
    expect(await api.create(collection, own, { dryRun: true }).catch(String)).toContain(hook.name),
  );
  await createPlaceholderServices(api);
  expect((await api.list(collection)).items).toEqual([]);
  await api.delete({ ...hooks, name: "down" });
  await eventually(async () => {
    await createPlaceholderServices(api);
    expect((await api.list(collection)).items).toHaveLength(2);
  });
});
