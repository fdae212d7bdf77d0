import { afterAll, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";

let s: TestApiServer;
const CORE = "/api/v1/namespaces/default";
const zone = { "topology.kubernetes.io/zone": "z1", "topology.kubernetes.io/region": "r1" };
beforeAll(async () => {
  s = await startApiServer();
  await s.call("POST", `${CORE}/serviceaccounts`, { metadata: { name: "default" } });
  await s.call("POST", "/api/v1/nodes", {
    metadata: { name: "n", labels: { ...zone, disk: "ssd" } },
  });
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

test("a pod gets its node's zone and region, on create or on binding", async () => {
  const pod = (name: string, nodeName?: string) => ({
    metadata: { name },
    spec: { nodeName, containers: [{ name: "c", image: "c" }] },
  });
  expect((await s.call("POST", `${CORE}/pods`, pod("placed", "n"))).body.metadata.labels).toEqual(
    zone,
  );
  expect((await s.call("POST", `${CORE}/pods`, pod("bound"))).body.metadata.labels).toBeUndefined();
  expect((await s.call("POST", `${CORE}/pods/bound/binding`, { target: { name: "n" } })).code).toBe(
    201,
  );
  expect((await s.call("GET", `${CORE}/pods/bound`)).body.metadata.labels).toEqual(zone);
});

test("an Ingress that names no class gets the default one", async () => {
  const api = "/apis/networking.k8s.io/v1";
  const annotations = { "ingressclass.kubernetes.io/is-default-class": "true" };
  const make = async (name: string, more: object = {}) => {
    const spec = { defaultBackend: { service: { name: "s", port: { number: 80 } } }, ...more };
    return (
      await s.call("POST", `${api}/namespaces/default/ingresses`, { metadata: { name }, spec })
    ).body.spec.ingressClassName;
  };
  expect(await make("before")).toBeUndefined();
  await s.call("POST", `${api}/ingressclasses`, {
    metadata: { name: "other" },
    spec: { controller: "a.com/other" },
  });
  await s.call("POST", `${api}/ingressclasses`, {
    metadata: { name: "main", annotations },
    spec: { controller: "a.com/main" },
  });
  expect(await make("after")).toBe("main");
  expect(await make("own", { ingressClassName: "other" })).toBe("other");
});

test("the creator manages the fields that it sent, but not those from admission", async () => {
  const pod = { metadata: { name: "plain" }, spec: { containers: [{ name: "c", image: "c" }] } };
  const created = (await s.call("POST", `${CORE}/pods?fieldManager=maker`, pod)).body;
  const [{ fieldsV1 }] = created.metadata.managedFields;
  expect(Object.keys(fieldsV1)).toEqual(["f:spec"]);
  for (const field of ["f:tolerations", "f:volumes", "f:priority", "f:serviceAccountName"])
    expect(fieldsV1["f:spec"]).not.toHaveProperty([field]);
  const namespace = (
    await s.call("POST", "/api/v1/namespaces?fieldManager=maker", {
      metadata: { name: "plain", labels: { a: "b" } },
    })
  ).body;
  expect(namespace.metadata.managedFields[0].fieldsV1).toEqual({
    "f:metadata": { "f:labels": { ".": {}, "f:a": {}, "f:kubernetes.io/metadata.name": {} } },
  });
  // Repeating the same write changes nothing.
  const again = { ...pod, metadata: { name: "plain", labels: { a: "b" } } };
  const labelled = await s.call(
    "PATCH",
    `${CORE}/pods/plain?fieldManager=other`,
    { metadata: again.metadata },
    "application/merge-patch+json",
  );
  const repeated = await s.call(
    "PATCH",
    `${CORE}/pods/plain?fieldManager=other`,
    { metadata: again.metadata },
    "application/merge-patch+json",
  );
  expect(repeated.body.metadata.resourceVersion).toBe(labelled.body.metadata.resourceVersion);
});

test("a node's allocatable defaults to its capacity", async () => {
  const capacity = { cpu: "4", memory: "8Gi", pods: "110" };
  expect(
    (await s.call("POST", "/api/v1/nodes", { metadata: { name: "fake" }, status: { capacity } }))
      .body.status.allocatable,
  ).toEqual(capacity);
});
