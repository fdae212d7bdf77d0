// The REST API as @kubernetes/client-node uses it.
//
// @integration
import { afterAll, beforeAll, expect, test } from "bun:test";
import * as k8s from "@kubernetes/client-node";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { untilTrue } from "../testing/until.ts";

let s: TestApiServer;
let config: k8s.KubeConfig;
let core: k8s.CoreV1Api;

beforeAll(async () => {
  s = await startApiServer();
  config = new k8s.KubeConfig();
  config.loadFromFile(s.kubeconfig);
  core = config.makeApiClient(k8s.CoreV1Api);
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

const NAMESPACE = "default";

test("create, list, patch and delete", async () => {
  await core.createNamespacedConfigMap({
    namespace: NAMESPACE,
    body: { metadata: { name: "one" }, data: { a: "1" } },
  });
  const list = await core.listNamespacedConfigMap({ namespace: NAMESPACE });
  expect(list.items.map((i) => i.metadata?.name)).toEqual(["one"]);
  const patched = await core.patchNamespacedConfigMap(
    { name: "one", namespace: NAMESPACE, body: [{ op: "add", path: "/data/b", value: "2" }] },
    k8s.setHeaderOptions("Content-Type", k8s.PatchStrategy.JsonPatch),
  );
  expect(patched.data).toEqual({ a: "1", b: "2" });
  await core.deleteNamespacedConfigMap({ name: "one", namespace: NAMESPACE });
  await expect(
    core.readNamespacedConfigMap({ name: "one", namespace: NAMESPACE }),
  ).rejects.toMatchObject({ code: 404 });
});

test("a long list comes in pages", async () => {
  for (let i = 0; i < 5; i++)
    await core.createNamespacedConfigMap({
      namespace: NAMESPACE,
      body: { metadata: { name: `page-${i}`, labels: { page: "yes" } } },
    });
  const names: (string | undefined)[] = [];
  let next: string | undefined;
  do {
    const page = await core.listNamespacedConfigMap({
      namespace: NAMESPACE,
      limit: 2,
      labelSelector: "page=yes",
      _continue: next,
    });
    names.push(...page.items.map((i) => i.metadata?.name));
    next = page.metadata?._continue;
  } while (next);
  expect(names).toEqual(["page-0", "page-1", "page-2", "page-3", "page-4"]);
});

test("a watch receives events, and ends when it is aborted", async () => {
  const received: string[] = [];
  let ended = false;
  const watch = new k8s.Watch(config);
  const request = await watch.watch(
    `/api/v1/namespaces/${NAMESPACE}/configmaps`,
    { labelSelector: "w=1" },
    (type, object) => received.push(`${type} ${object.metadata.name}`),
    () => {
      ended = true;
    },
  );
  await core.createNamespacedConfigMap({
    namespace: NAMESPACE,
    body: { metadata: { name: "w", labels: { w: "1" } } },
  });
  await core.deleteNamespacedConfigMap({ name: "w", namespace: NAMESPACE });
  await untilTrue(() => received.length === 2);
  expect(received).toEqual(["ADDED w", "DELETED w"]);
  request.abort();
  await untilTrue(() => ended);
});

test("an informer keeps up", async () => {
  const seen = new Map<string, string | undefined>();
  const informer = k8s.makeInformer(config, `/api/v1/namespaces/${NAMESPACE}/configmaps`, () =>
    core.listNamespacedConfigMap({ namespace: NAMESPACE }),
  );
  const note = (o: k8s.V1ConfigMap) => seen.set(o.metadata!.name!, o.data?.v);
  informer.on("add", note);
  informer.on("update", note);
  informer.on("delete", (o) => seen.delete(o.metadata!.name!));
  await informer.start();
  await core.createNamespacedConfigMap({
    namespace: NAMESPACE,
    body: { metadata: { name: "informed" }, data: { v: "1" } },
  });
  await untilTrue(() => seen.get("informed") === "1");
  await core.replaceNamespacedConfigMap({
    name: "informed",
    namespace: NAMESPACE,
    body: { metadata: { name: "informed" }, data: { v: "2" } },
  });
  await untilTrue(() => seen.get("informed") === "2");
  await core.deleteNamespacedConfigMap({ name: "informed", namespace: NAMESPACE });
  await untilTrue(() => !seen.has("informed"));
  await informer.stop();
});
