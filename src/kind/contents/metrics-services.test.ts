// @integration

import { afterEach, beforeEach, expect, test } from "bun:test";
import { builtin, endpoints, services } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { createDefault } from "../../cluster/addons/objects.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";
import { createKindMetricsServices, removeKindMetricsServices } from "./metrics-services.ts";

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
  await createKindMetricsServices(api);
});
afterEach(() => server[Symbol.asyncDispose]());

const names = async (): Promise<unknown[]> =>
  (await api.list(collection)).items.map(({ metadata }) => metadata.name);

test("a kind cluster leaves the components' names free", async () => {
  expect(await names()).toEqual(["kubun-kube-controller-manager", "kubun-kube-scheduler"]);
  expect(await api.create(collection, own)).toMatchObject(own);
  expect(await names()).toHaveLength(3);
});

test("an upgrade renames an unchanged placeholder of 0.5.0, and leaves an edited one", async () => {
  for (const name of ["kube-controller-manager", "kube-scheduler"]) {
    await api.delete({ ...collection, name: `kubun-${name}` });
    const metadata = { name, labels: { "kubun.dev/placeholder": "true" } };
    await createDefault(api, { target: { ...collection, name }, object: { ...own, metadata } });
  }
  const edited = await api.patch(target, "merge", { metadata: { annotations: { a: "b" } } });
  await createKindMetricsServices(api);
  expect(await names()).toEqual(["kube-scheduler", "kubun-kube-controller-manager"]);
  expect(await api.get(target)).toEqual(edited);
});

test("disabling the add-on removes the Services", async () => {
  await removeKindMetricsServices(api);
  expect((await api.list(collection)).items).toEqual([]);
});

test("a used cluster gets no Service beside the user's Endpoints or metrics Service", async () => {
  await removeKindMetricsServices(api);
  await api.create({ ...endpoints, namespace }, { metadata: { name: `kubun-${name}` } });
  const metadata = { name: "own", labels: { "app.kubernetes.io/name": "kube-controller-manager" } };
  await api.create(collection, { ...own, metadata });
  await createKindMetricsServices(api);
  expect((await api.list(collection)).items).toMatchObject([{ metadata }]);
});

test("Services that admission refuses fail no start, and come with a later one", async () => {
  await removeKindMetricsServices(api);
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
  await createKindMetricsServices(api);
  expect((await api.list(collection)).items).toEqual([]);
  await api.delete({ ...hooks, name: "down" });
  await eventually(async () => {
    await createKindMetricsServices(api);
    expect((await api.list(collection)).items).toHaveLength(2);
  });
});
