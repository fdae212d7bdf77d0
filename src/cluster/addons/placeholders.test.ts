// @integration
import { afterEach, beforeEach, expect, test } from "bun:test";
import { endpoints, services } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { createMetricsServices, removeMetricsServices } from "./standard-objects.ts";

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
  await createMetricsServices(api, true);
});
afterEach(() => server[Symbol.asyncDispose]());

async function statusFor(userAgent: string): Promise<number> {
  const url = `${server.server}/api/v1/namespaces/${namespace}/services/${name}`;
  const tls = { ca: server.ca, ...server.admin };
  return (await fetch(url, { headers: { "user-agent": userAgent }, tls })).status;
}

test("only Helm misses a placeholder, and only until it is edited", async () => {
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
