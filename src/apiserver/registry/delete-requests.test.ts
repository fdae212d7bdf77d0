// DELETE requests for built-in kinds, through the API server.
import { expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { startApiServer } from "../../testing/api-server.ts";

test("a Namespace gets a grace period only from a deletion after it has been finalized", async () => {
  await using s = await startApiServer();
  const path = "/api/v1/namespaces/n";
  const remove = async (query = "") => (await s.call("DELETE", path + query)).body as KubeObject;
  await s.call("POST", "/api/v1/namespaces", {
    metadata: { name: "n", finalizers: ["example.com/a"] },
  });
  const marked = await remove();
  expect(marked.metadata.deletionGracePeriodSeconds).toBeUndefined();
  expect(await remove("?propagationPolicy=Orphan")).toEqual(marked);
  await s.call("PUT", `${path}/finalize`, { ...marked, spec: {} });
  expect((await remove()).metadata).toMatchObject({
    deletionTimestamp: marked.metadata.deletionTimestamp,
    deletionGracePeriodSeconds: 0,
  });
});

test("in 1.38, a deletion, a binding and an eviction answer with the resourceVersion of their write", async () => {
  await using s = await startApiServer({
    kubernetesVersion: "1.38",
    disabledAdmission: ["ServiceAccount"],
  });
  const [core, metadata] = ["/api/v1/namespaces/default", { name: "a" }];
  const versionOf = async (method: string, path: string, body?: object) =>
    Number(
      ((await s.call(method, `${core}/${path}`, body)).body as KubeObject).metadata.resourceVersion,
    );
  const secret = await versionOf("POST", "secrets", { metadata });
  expect(await versionOf("DELETE", "secrets/a?dryRun=All")).toBe(secret);
  expect(await versionOf("DELETE", "secrets/a")).toBeGreaterThan(secret);
  const pod = await versionOf("POST", "pods", {
    metadata,
    spec: { containers: [{ name: "c", image: "i" }] },
  });
  const bound = await versionOf("POST", "pods/a/binding", {
    apiVersion: "v1",
    kind: "Binding",
    metadata,
    target: { name: "n" },
  });
  expect([bound > pod, await versionOf("GET", "pods/a")]).toEqual([true, bound]);
  expect(
    await versionOf("POST", "pods/a/eviction", {
      apiVersion: "policy/v1",
      kind: "Eviction",
      metadata,
    }),
  ).toBeGreaterThan(bound);
});

test("the first deletion of a Namespace without finalizers only marks it", async () => {
  await using s = await startApiServer();
  const path = "/api/v1/namespaces/n";
  await s.call("POST", "/api/v1/namespaces", { metadata: { name: "n" } });
  await s.call("PUT", `${path}/finalize`, { metadata: { name: "n" }, spec: {} });
  expect((await s.call("DELETE", path)).body).toMatchObject({
    kind: "Namespace",
    status: { phase: "Terminating" },
  });
  await s.call("DELETE", path);
  expect((await s.call("GET", path)).code).toBe(404);
});

test.each<[what: string, nodeName: string | undefined, queries: string[], events: string[]]>([
  ["without a node", undefined, ["?dryRun=All", ""], ["MODIFIED 0", "DELETED 0"]],
  [
    "with a grace period of 0",
    "n",
    ["?uid=other", "?gracePeriodSeconds=0"],
    ["MODIFIED 0", "DELETED 0"],
  ],
  [
    "by its kubelet",
    "n",
    ["", "?gracePeriodSeconds=40", "?gracePeriodSeconds=0"],
    ["MODIFIED 30", "MODIFIED 0", "DELETED 0"],
  ],
])(
  "a pod that is deleted %s is marked before it is removed",
  async (_, nodeName, queries, expected) => {
    await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
    const pods = "/api/v1/namespaces/default/pods";
    const { body } = await s.call("POST", pods, {
      metadata: { name: "a" },
      spec: { nodeName, containers: [{ name: "c", image: "i" }] },
    });
    for (const query of queries) await s.call("DELETE", `${pods}/a${query}`);
    const events = s.api.resources
      .mustFind("", "v1", "pods")
      .watchCache.changesAfter(Number(body.metadata.resourceVersion))!
      .map(({ type, entry }) => ({ type, object: entry.object }));
    expect(
      events.map(({ type, object }) => `${type} ${object.metadata.deletionGracePeriodSeconds}`),
    ).toEqual(expected);
    expect(events.every(({ object }) => object.metadata.deletionTimestamp)).toBe(true);
  },
);

test("a dry run deletes nothing, and a deletion that waits raises the generation", async () => {
  await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
  const path = "/api/v1/namespaces/default/pods";
  const containers = [{ name: "c", image: "i" }];
  for (const pod of [
    { metadata: { name: "plain" }, spec: { containers } },
    { metadata: { name: "bound" }, spec: { containers, nodeName: "n" } },
    { metadata: { name: "held", finalizers: ["example.com/a"] }, spec: { containers } },
  ]) {
    const created = await s.call("POST", path, pod);
    const own = `${path}/${pod.metadata.name}`;
    for (const target of [own, path])
      expect((await s.call("DELETE", `${target}?dryRun=All`)).code).toBe(200);
    expect((await s.call("GET", own)).body).toEqual(created.body);
    expect((await s.call("DELETE", own)).body.metadata.generation).toBe(2);
  }
});
