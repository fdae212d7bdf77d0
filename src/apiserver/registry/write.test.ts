// Which fields a write accepts, and what it returns.

import { afterAll, expect, test } from "bun:test";
import { StoreError } from "../../client/etcd/store-client.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { until } from "../../testing/until.ts";

const s = await startApiServer();
afterAll(() => s[Symbol.asyncDispose]());

const CORE = "/api/v1/namespaces/default";
const DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const THINGS = "/apis/example.com/v1/namespaces/default/things";
const patch = async (path: string, body: object) =>
  (await s.call("PATCH", path, body, "application/merge-patch+json")).body;

const schema = {
  openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
};
const versions = [
  { name: "v1", served: true, storage: true, subresources: { status: {} }, schema },
];
const spec = {
  group: "example.com",
  scope: "Namespaced",
  names: { plural: "things", kind: "Thing" },
  versions,
};
await s.call("POST", DEFINITIONS, { metadata: { name: "things.example.com" }, spec });
await until("things to be served", async () => (await s.call("GET", THINGS)).code === 200);
const thing = (metadata: object) => ({ apiVersion: "example.com/v1", kind: "Thing", metadata });

test("a status write cannot change the metadata of a custom resource, CRD or ServiceCIDR", async () => {
  const ranges = "/apis/networking.k8s.io/v1/servicecidrs";
  await s.call("POST", THINGS, thing({ name: "a" }));
  await s.call("POST", ranges, { metadata: { name: "a" }, spec: { cidrs: ["172.20.0.0/24"] } });
  const ownerReferences = [{ apiVersion: "v1", kind: "Node", name: "n", uid: "u" }];
  const metadata = {
    labels: { a: "b" },
    annotations: { a: "b" },
    finalizers: ["example.com/hold"],
    ownerReferences,
  };
  for (const path of [`${THINGS}/a`, `${DEFINITIONS}/things.example.com`, `${ranges}/a`]) {
    const after = await patch(`${path}/status?fieldManager=reporter`, { metadata });
    expect(after.metadata.uid).toBeString();
    expect([path, Object.keys(metadata).filter((key) => key in after.metadata)]).toEqual([
      path,
      [],
    ]);
    expect(JSON.stringify(after)).not.toContain("reporter");
  }
  expect((await patch(`${THINGS}/a/status`, { status: { done: true } })).status).toEqual({
    done: true,
  });
});

test("a Deployment's status update does not take ownership of the labels, which it cannot change", async () => {
  const [path, labels] = ["/apis/apps/v1/namespaces/default/deployments", { a: "b" }];
  const template = { metadata: { labels }, spec: { containers: [{ name: "c", image: "c" }] } };
  await s.call("POST", path, {
    metadata: { name: "a" },
    spec: { selector: { matchLabels: labels }, template },
  });
  const { metadata } = await patch(`${path}/a/status`, {
    metadata: { labels, annotations: labels },
  });
  expect([metadata.labels, metadata.annotations]).toEqual([undefined, labels]);
  const { fieldsV1 } = metadata.managedFields.find(
    (m: { subresource?: string }) => m.subresource === "status",
  );
  expect(fieldsV1).toEqual({ "f:metadata": { "f:annotations": { ".": {}, "f:a": {} } } });
});

test("removing the last finalizer returns the object without it", async () => {
  const metadata = { name: "held", finalizers: ["example.com/hold"] };
  for (const [path, object] of [
    [`${CORE}/configmaps`, { metadata }] as const,
    [THINGS, thing(metadata)] as const,
  ]) {
    await s.call("POST", path, object);
    const { resourceVersion, deletionTimestamp } = (await s.call("DELETE", `${path}/held`)).body
      .metadata;
    for (const [query, then] of [["?dryRun=All", 200] as const, ["", 404] as const]) {
      const last = await patch(`${path}/held${query}`, { metadata: { finalizers: null } });
      expect(last.metadata).toMatchObject({ name: "held", resourceVersion, deletionTimestamp });
      expect(last.metadata.finalizers).toBeUndefined();
      expect((await s.call("GET", `${path}/held`)).code).toBe(then);
    }
  }
});

test("a load balancer's address is a VIP unless its status says otherwise", async () => {
  await s.call("POST", `${CORE}/services`, {
    metadata: { name: "a" },
    spec: { type: "LoadBalancer", ports: [{ port: 80 }] },
  });
  const ingress = [
    { ip: "192.0.2.1" },
    { ip: "192.0.2.2", ipMode: "Proxy" },
    { hostname: "lb.example" },
  ];
  const { status } = await patch(`${CORE}/services/a/status`, {
    status: { loadBalancer: { ingress } },
  });
  expect(status.loadBalancer.ingress).toEqual([
    { ip: "192.0.2.1", ipMode: "VIP" },
    ...ingress.slice(1),
  ]);
});

test("an endpoint's deprecatedTopology can't be written", async () => {
  const path = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
  const endpoints = [{ addresses: ["192.0.2.1"], deprecatedTopology: { a: "b" } }];
  const { body } = await s.call("POST", path, {
    metadata: { name: "a" },
    addressType: "IPv4",
    endpoints,
  });
  expect(body.endpoints).toEqual([{ addresses: ["192.0.2.1"], conditions: {} }]);
  expect((await patch(`${path}/a`, { endpoints })).endpoints).toEqual(body.endpoints);
});

test("a duplicate owner reference is stored once, with a warning", async () => {
  const owner = { apiVersion: "v1", kind: "Node", name: "n", uid: "u" };
  const others = [owner, { ...owner, blockOwnerDeletion: true }];
  const metadata = { name: "owned", ownerReferences: [...others, owner] };
  const created = await s.call("POST", `${CORE}/configmaps`, { metadata });
  const patched = await s.call(
    "PATCH",
    `${CORE}/configmaps/owned`,
    { metadata },
    "application/merge-patch+json",
  );
  expect([created, patched].map(({ body }) => body.metadata.ownerReferences)).toEqual([
    others,
    others,
  ]);
  expect(created.headers.get("warning")).toMatch(/contains duplicate entries; .* observed: u"$/);
  expect(patched.headers.get("warning")).toContain(
    "duplicate entries after mutating admission happens;",
  );
});

test("a duplicate owner reference in a review is returned once, with a warning", async () => {
  const owner = { apiVersion: "v1", kind: "Node", name: "n", uid: "u" };
  const review = { metadata: { ownerReferences: [owner, owner] }, spec: { token: "t" } };
  const { body, headers } = await s.call(
    "POST",
    "/apis/authentication.k8s.io/v1/tokenreviews",
    review,
  );
  expect(body.metadata.ownerReferences).toEqual([owner]);
  expect(headers.get("warning")).toMatch(/contains duplicate entries; .* observed: u"$/);
});

test("an error response includes the warnings", async () => {
  const { code, headers } = await s.call("POST", `${CORE}/services`, {
    metadata: { name: "b" },
    spec: { port: [{ port: 80 }] },
  });
  expect([code, headers.get("warning")]).toEqual([422, '299 - "unknown field \\"spec.port\\""']);
});

test("PUT creates a missing RuntimeClass", async () => {
  expect(
    (
      await s.call("PUT", "/apis/node.k8s.io/v1/runtimeclasses/a", {
        metadata: { name: "a" },
        handler: "a",
      })
    ).code,
  ).toBe(201);
});

test("a DaemonSet's status update without annotations keeps its template generation", async () => {
  const [path, labels] = ["/apis/apps/v1/namespaces/default/daemonsets", { a: "b" }];
  const template = { metadata: { labels }, spec: { containers: [{ name: "c", image: "c" }] } };
  await s.call("POST", path, {
    metadata: { name: "a" },
    spec: { selector: { matchLabels: labels }, template },
  });
  await patch(`${path}/a`, { spec: { template: { spec: { hostname: "b" } } } });
  const { metadata } = await patch(`${path}/a/status`, { metadata: { annotations: null } });
  expect(metadata.annotations).toEqual({ "deprecated.daemonset.template.generation": "2" });
});

test("a dry run of a Service's update allocates as the update would, and keeps nothing", async () => {
  await s.call("POST", `${CORE}/services`, {
    metadata: { name: "dry" },
    spec: { type: "ExternalName", externalName: "a.example" },
  });
  const { spec } = await patch(`${CORE}/services/dry?dryRun=All`, {
    spec: { type: "ClusterIP", ports: [{ port: 80 }] },
  });
  expect(spec).toMatchObject({
    clusterIP: expect.stringMatching(/^10\.96\./),
    ipFamilies: ["IPv4"],
  });
  expect(
    (await s.call("GET", `/apis/networking.k8s.io/v1/ipaddresses/${spec.clusterIP}`)).code,
  ).toBe(404);
});

test("watch=1 on one name is a plain GET", async () => {
  expect((await s.call("GET", "/api/v1/namespaces/default?watch=1")).body.kind).toBe("Namespace");
});

test("a pod with an empty overhead and no RuntimeClass is rejected", async () => {
  await s.call("POST", `${CORE}/serviceaccounts`, { metadata: { name: "default" } });
  const spec = { containers: [{ name: "c", image: "i" }], overhead: {} };
  expect(
    (await s.call("POST", `${CORE}/pods`, { metadata: { name: "a" }, spec })).body.message,
  ).toContain("Pod Overhead set without");
});

test("a malformed selector or dry run deletes nothing", async () => {
  await s.call("POST", `${CORE}/secrets`, { metadata: { name: "kept" } });
  for (const query of ["labelSelector=a=b;c", "dryRun=All%"])
    await s.call("DELETE", `${CORE}/secrets?${query}`);
  expect((await s.call("GET", `${CORE}/secrets/kept`)).code).toBe(200);
});

test("a write that only its managedFields make too large is stored without them, except an apply", async () => {
  const store = new MemoryStore();
  await using limited = await startApiServer({ store });
  const txn = store.txn.bind(store);
  store.txn = (compare, success, failure) =>
    success.some((op) => op.type === "put" && op.value.length > 30_000)
      ? Promise.reject(new StoreError("invalid", "etcdserver: request is too large"))
      : txn(compare, success, failure);
  const maps = `${CORE}/configmaps`;
  const map = (name: string, keys: number) => ({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name },
    data: Object.fromEntries(Array.from({ length: keys }, (_, i) => [`${i}`.padEnd(200, "k"), ""])),
  });
  for (const name of ["b", "c"]) await limited.call("POST", maps, map(name, 1));
  const answers = [
    await limited.call("POST", maps, map("a", 100)),
    await limited.call("PUT", `${maps}/b`, map("b", 100)),
    await limited.call("PATCH", `${maps}/c`, map("c", 100), "application/merge-patch+json"),
    await limited.call(
      "PATCH",
      `${maps}/d?fieldManager=m`,
      map("d", 100),
      "application/apply-patch+yaml",
    ),
    await limited.call("POST", maps, map("e", 200)),
  ];
  expect(answers.map(({ code }) => code)).toEqual([201, 200, 200, 500, 500]);
  expect(answers.flatMap(({ body }) => body.metadata.managedFields ?? [])).toEqual([]);
});
