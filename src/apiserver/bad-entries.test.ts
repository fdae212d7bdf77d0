// One bad object in etcd, or one watch that fails, must not affect other resources and clients.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Informer } from "../client/informer.ts";
import { configMaps } from "../client/resources.ts";
import type { Target } from "../client/transport.ts";
import { MemoryStore } from "../store/memory.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { until } from "../testing/until.ts";
import { send } from "./testing/raw-requests.ts";

const store = new MemoryStore();
let s: TestApiServer;

beforeAll(async () => {
  s = await startApiServer({ store, featureGates: { AllowUnsafeMalformedObjectDeletion: true } });
});
afterAll(() => s[Symbol.asyncDispose]());

/** Writes to etcd as another program would. */
async function put(key: string, value: object | string): Promise<void> {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  await store.txn(
    [],
    [{ type: "put", key: Buffer.from(`/registry/${key}`), value: Buffer.from(text) }],
  );
}

const codesOf = (...paths: string[]): Promise<number[]> =>
  Promise.all(paths.map(async (path) => (await send(s, { method: "GET", path })).code));

/** Starts a watch, and resolves once it has an initial event. `ended` has the later ones. */
async function watch(target: Target): Promise<{ ended: Promise<string[]> }> {
  const api = s.api.transport({ name: "admin", groups: ["system:masters"] });
  const events = api.watch(target, {}, new AbortController().signal)[Symbol.asyncIterator]();
  await events.next();
  const read = async (): Promise<string[]> => {
    const seen: string[] = [];
    try {
      for await (const { type } of { [Symbol.asyncIterator]: () => events }) seen.push(type);
    } catch (error) {
      seen.push(`thrown: ${(error as Error).message}`);
    }
    return seen;
  };
  return { ended: read() };
}

test("an object that cannot be decoded fails its lists and watches, until it is deleted", async () => {
  const path = "/api/v1/namespaces/default/configmaps";
  await s.call("POST", path, { metadata: { name: "a" } });
  const { ended } = await watch({ ...configMaps, namespace: "default" });
  await put("configmaps/default/a", "{");
  const message = 'unable to decode key "/registry/configmaps/default/a"';
  expect(await ended).toEqual([expect.stringContaining(message)]);
  expect((await s.call("GET", path)).body.message).toContain(message);
  expect(await codesOf(`${path}/a`, `${path}/a?resourceVersion=0`, "/api/v1/configmaps")).toEqual([
    500, 500, 500,
  ]);
  expect(await codesOf("/api/v1/namespaces/kube-system/configmaps", "/readyz")).toEqual([200, 200]);
  const options = { ignoreStoreReadErrorWithClusterBreakingPotential: true };
  expect((await s.call("DELETE", `${path}/a`, options)).code).toBe(200);
  expect(await codesOf(path, `${path}/a`)).toEqual([200, 404]);
});

test("a list names up to 100 corrupt objects in a StorageReadError", async () => {
  const path = "/api/v1/namespaces/damaged/limitranges";
  for (const name of ["a", "b"]) await put(`limitranges/damaged/${name}`, "{");
  expect((await s.call("GET", path)).body).toMatchObject({
    code: 500,
    reason: "StorageReadError",
    message: expect.stringMatching(/^failed to read one or more limitranges .* \(and 1 more\)$/),
    details: {
      causes: ["a", "b"].map((name) => ({ field: `/registry/limitranges/damaged/${name}` })),
    },
  });
  expect((await s.call("GET", `${path}/a`)).body.message).toMatch(
    /StorageError: corrupt object.* object not decodable/,
  );
  for (let i = 0; i < 100; i++) await put(`limitranges/damaged/${i}`, "{");
  const { causes } = (await s.call("GET", path)).body.details;
  expect(causes.slice(100)).toMatchObject([{ reason: "FieldValueTooMany" }]);
});

test("an informer reports a collection with a corrupt object as unserved", async () => {
  await put("configmaps/unreadable/a", "{");
  const api = s.api.transport({ name: "admin", groups: ["system:masters"] });
  await using informer = new Informer(api, configMaps, { namespace: "unreadable" });
  informer.start();
  await informer.unserved;
  const options = { ignoreStoreReadErrorWithClusterBreakingPotential: true };
  await s.call("DELETE", "/api/v1/namespaces/unreadable/configmaps/a", options);
});

test.each([
  ["apiregistration.k8s.io/apiservices", "apiregistration.k8s.io/v1", "APIService"],
  ["flowschemas", "flowcontrol.apiserver.k8s.io/v1", "FlowSchema"],
  ["prioritylevelconfigurations", "flowcontrol.apiserver.k8s.io/v1", "PriorityLevelConfiguration"],
])(
  "one of %s without a spec breaks neither lists nor discovery",
  async (collection, apiVersion, kind) => {
    const name = "v1.demo.example.com";
    for (const spec of [undefined, "x"]) {
      await put(`${collection}/${name}`, { apiVersion, kind, metadata: { name }, spec });
      for (const path of ["/api/v1/namespaces", "/apis", "/readyz"])
        expect([path, await codesOf(path)]).toEqual([path, [200]]);
    }
  },
);

test("a watch whose conversion throws ends with an error, and alone", async () => {
  const spec = {
    scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "d" },
    maxReplicas: 3,
  };
  const path = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";
  await s.call("POST", path, { metadata: { name: "a" }, spec });
  const { ended } = await watch({
    group: "autoscaling",
    version: "v1",
    resource: "horizontalpodautoscalers",
  });
  await put("horizontalpodautoscalers/default/b", {
    apiVersion: "autoscaling/v2",
    kind: "HorizontalPodAutoscaler",
    metadata: { name: "b", namespace: "default" },
    spec: { ...spec, metrics: [null] },
  });
  expect(await ended).toEqual([expect.stringContaining("thrown: Internal error")]);
  expect(await codesOf(path, "/api/v1/namespaces")).toEqual([200, 200]);
});

// A namespace would otherwise be deleted before its objects in that group.
test("an aggregated group is stale while its discovery has never been read", async () => {
  await using server = await startApiServer();
  await using backend = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: server.pki.leaf({ name: "backend", commonName: "backend", hosts: ["127.0.0.1"] }),
    fetch: () => new Response("no discovery document"),
  });
  await server.call("POST", "/api/v1/namespaces/default/services", {
    metadata: { name: "backend" },
    spec: { type: "ExternalName", externalName: "127.0.0.1" },
  });
  const apiServices = "/apis/apiregistration.k8s.io/v1/apiservices";
  await server.call("POST", apiServices, {
    metadata: { name: "v1.example.com" },
    spec: {
      group: "example.com",
      version: "v1",
      groupPriorityMinimum: 1,
      versionPriority: 1,
      insecureSkipTLSVerify: true,
      service: { namespace: "default", name: "backend", port: backend.port },
    },
  });
  await until("it is available", async () => {
    const { body } = await server.call("GET", `${apiServices}/v1.example.com`);
    return body.status?.conditions?.[0]?.status === "True";
  });
  const response = await fetch(`${server.server}/apis`, {
    headers: { accept: "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList" },
    tls: { ca: server.ca, ...server.admin },
  });
  expect((await response.json()).items).toContainEqual(
    expect.objectContaining({
      metadata: expect.objectContaining({ name: "example.com" }),
      versions: [expect.objectContaining({ freshness: "Stale" })],
    }),
  );
});
