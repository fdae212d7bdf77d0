// Behavior in which the differential test found kubun to differ from kube-apiserver.
import { afterAll, expect, test } from "bun:test";
import { startApiServer } from "../../testing/api-server.ts";
import { until } from "../../testing/until.ts";
import { send, types } from "../testing/raw-requests.ts";

const s = await startApiServer({
  kubernetesVersion: "1.37",
  disabledAdmission: ["ServiceAccount"],
});
afterAll(() => s[Symbol.asyncDispose]());

const metadata = { name: "a" };
const create = (path: string, object: object) => s.call("POST", path, { metadata, ...object });

test("an autoscaling/v1 HorizontalPodAutoscaler has a generation, and is not written again unchanged", async () => {
  const spec = {
    scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "d" },
    maxReplicas: 3,
  };
  const path = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
  expect((await create(path, { spec })).body.metadata.generation).toBe(1);
  const patched = await s.call(
    "PATCH",
    `${path}/a`,
    { spec: { maxReplicas: 4 } },
    "application/merge-patch+json",
  );
  expect(patched.body.metadata.generation).toBe(2);
  const unchanged = await s.call("PUT", `${path}/a/status`, patched.body);
  expect(unchanged.body.metadata.resourceVersion).toBe(patched.body.metadata.resourceVersion);
});

test("a CSIDriver does not prevent scheduling by default, and nobody manages a CSINode's status", async () => {
  expect(
    (await create("/apis/storage.k8s.io/v1/csidrivers", { spec: {} })).body.spec
      .preventPodSchedulingIfMissing,
  ).toBe(false);
  const { body } = await create("/apis/storage.k8s.io/v1/csinodes", {
    spec: { drivers: [{ name: "d", nodeID: "n" }] },
  });
  expect(Object.keys(body.metadata.managedFields[0].fieldsV1)).toEqual(["f:spec"]);
});

test("Endpoints get a warning for an address that is not canonical", async () => {
  const { headers } = await create("/api/v1/namespaces/default/endpoints", {
    subsets: [{ addresses: [{ ip: "2001:DB8::7" }] }],
  });
  expect(headers.get("warning")).toContain("subsets[0].addresses[0].ip: IPv6 address");
});

test("a Binding cannot give a pod annotations or labels that it could not have", async () => {
  const pods = "/api/v1/namespaces/default/pods";
  await create(pods, { spec: { containers: [{ name: "c", image: "i" }] } });
  const bind = async (more: object): Promise<number> =>
    (
      await create(`${pods}/a/binding`, {
        metadata: { ...metadata, ...more },
        target: { name: "n" },
      })
    ).code;
  expect(await bind({ annotations: { "kubernetes.io/config.mirror": "a" } })).toBe(422);
  expect(await bind({ labels: { a: "b/c" } })).toBe(422);
  expect(await bind({ annotations: { a: "b" } })).toBe(201);
});

test("kubectl takes over what it applied client-side only if that configuration and the object are valid", async () => {
  const maps = "/api/v1/namespaces/default/configmaps";
  const switchOver = async (
    name: string,
    more: object,
    finalizers: string[] = [],
  ): Promise<number> => {
    const config = { apiVersion: "v1", kind: "ConfigMap", metadata: { name }, data: { a: "1" } };
    const annotations = {
      "kubectl.kubernetes.io/last-applied-configuration": JSON.stringify({ ...config, ...more }),
    };
    await create(maps, { ...config, metadata: { name, annotations, finalizers } });
    const changed = { ...config, data: { a: "2" } };
    return (
      await s.call(
        "PATCH",
        `${maps}/${name}?fieldManager=kubectl`,
        changed,
        "application/apply-patch+yaml",
      )
    ).code;
  };
  expect([await switchOver("valid", {}), await switchOver("invalid", { unknown: 1 })]).toEqual([
    200, 409,
  ]);
  expect(await switchOver("repeated", {}, ["example.com/a", "example.com/a"])).toBe(409);
});

test("the first apply gives the fields of an object without managers to before-first-apply, even if it changes nothing", async () => {
  const path = "/api/v1/namespaces/default/configmaps/unmanaged";
  const config = { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "unmanaged" } };
  const apply = () =>
    s.call("PATCH", `${path}?fieldManager=m`, config, "application/apply-patch+yaml");
  await apply();
  await s.call("PUT", path, { ...config, data: { a: "1" } });
  expect((await apply()).body.metadata.managedFields).toMatchObject([
    { manager: "before-first-apply" },
  ]);
});

test("an access review without attributes is rejected for its spec", async () => {
  const { body } = await s.call("POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", {
    spec: {},
  });
  expect(body.details.causes).toMatchObject([{ field: "spec" }]);
});

test("a write to a CSINode's status changes neither its spec nor its labels", async () => {
  const nodes = "/apis/storage.k8s.io/v1/csinodes";
  const { body } = await create(nodes, {
    metadata: { name: "b" },
    spec: { drivers: [{ name: "d", nodeID: "n" }] },
  });
  expect(body.status).toEqual({});
  const patch = {
    metadata: { labels: { a: "b" } },
    spec: { drivers: [] },
    status: { storageHealth: [{ name: "d" }] },
  };
  const patched = await s.call("PATCH", `${nodes}/b/status`, patch, "application/merge-patch+json");
  expect([
    patched.code,
    patched.body.spec,
    patched.body.status,
    patched.body.metadata.labels,
  ]).toEqual([200, body.spec, {}, undefined]);
});

test("a patch that cannot be parsed is rejected with the message of 1.37", async () => {
  const path = "/api/v1/namespaces/default?fieldManager=m";
  const refusal = async (type: string): Promise<string> =>
    (await send(s, { method: "PATCH", path, type, body: "a: [" })).text;
  expect(await refusal(types.merge)).toContain('"message":"invalid JSON patch"');
  expect(await refusal(types.apply)).toContain('"message":"error encoding patch: ');
});

test("an apply that only reorders a list records its time", async () => {
  const maps = "/api/v1/namespaces/default/configmaps";
  const finalizers = ["example.com/a", "example.com/b"];
  await create(maps, { metadata: { name: "reordered", finalizers: finalizers.toReversed() } });
  const config = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "reordered", finalizers },
  };
  const { metadata } = (
    await s.call("PATCH", `${maps}/reordered?fieldManager=m`, config, types.apply)
  ).body;
  expect(metadata.finalizers).toEqual(finalizers);
  expect(metadata.managedFields[0]).toMatchObject({ manager: "m", time: expect.any(String) });
});

test("a manager takes over a ServiceAccount's Secret by a field that is not stored", async () => {
  const accounts = "/api/v1/namespaces/default/serviceaccounts";
  expect((await create(accounts, { secrets: [{ name: "s", uid: "1" }] })).body.secrets).toEqual([
    { name: "s" },
  ]);
  const { body } = await s.call(
    "PATCH",
    `${accounts}/a?fieldManager=other`,
    { secrets: [{ name: "s", uid: "2" }] },
    types.merge,
  );
  expect(body.secrets).toEqual([{ name: "s" }]);
  expect(body.metadata.managedFields).toContainEqual(expect.objectContaining({ manager: "other" }));
});

test("a DaemonSet is warned of its template only when that changes", async () => {
  const sets = "/apis/apps/v1/namespaces/default/daemonsets";
  const spec = {
    nodeSelector: { "beta.kubernetes.io/os": "linux" },
    containers: [{ name: "c", image: "i" }],
  };
  await create(sets, {
    spec: {
      selector: { matchLabels: { a: "b" } },
      template: { metadata: { labels: { a: "b" } }, spec },
    },
  });
  const warns = async (change: object): Promise<boolean> =>
    (await s.call("PATCH", `${sets}/a`, { spec: change }, types.merge)).headers.has("warning");
  expect([
    await warns({ minReadySeconds: 1 }),
    await warns({ template: { spec: { hostname: "h" } } }),
  ]).toEqual([false, true]);
});

function defineWidgets(group: string, root: object = {}) {
  const openAPIV3Schema = { type: "object", "x-kubernetes-preserve-unknown-fields": true, ...root };
  const subresources = {
    status: {},
    scale: { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" },
  };
  const versions = [
    { name: "v1", served: true, storage: true, schema: { openAPIV3Schema }, subresources },
  ];
  const spec = { group, scope: "Cluster", names: { plural: "widgets", kind: "Widget" }, versions };
  return create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: `widgets.${group}` },
    spec,
  });
}

test("a custom resource without replicas can be scaled to zero, but not by a patch that leaves them out", async () => {
  await defineWidgets("example.com");
  const widgets = "/apis/example.com/v1/widgets";
  await until(
    "widgets are served",
    async () =>
      (await create(widgets, { apiVersion: "example.com/v1", kind: "Widget" })).code === 201,
  );
  const scale = async (spec: object): Promise<number> =>
    (await s.call("PATCH", `${widgets}/a/scale`, { spec }, types.merge)).code;
  expect([await scale({}), await scale({ replicas: 0 })]).toEqual([400, 200]);
  expect((await s.call("GET", `${widgets}/a`)).body.spec).toEqual({ replicas: 0 });
});

test("an empty map type counts as a field at the root of a CRD's schema", async () => {
  const { body } = await defineWidgets("example.org", { "x-kubernetes-map-type": "" });
  expect(body.details.causes).toContainEqual(
    expect.objectContaining({ field: "spec.validation.openAPIV3Schema" }),
  );
});
