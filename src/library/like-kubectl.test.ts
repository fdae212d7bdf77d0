// The client's helpers, where kubectl has the same function.
//
// @integration
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { intercept } from "./intercept.ts";
import { builtin, Client, Cluster, operate, waitFor, waitForDeletion } from "./mod.ts";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, simulated: true });
});
afterAll(() => cluster?.stop());

const configMaps = () => cluster.in("v1/ConfigMap", "default");
const silenced = () => spyOn(console, "warn").mockImplementation(() => {});

test("waitForDeletion follows the UID of the object that it first saw, or was given", async () => {
  const metadata = { name: "replaced" };
  await configMaps().create({ metadata });
  let lists = 0;
  const replacing = intercept(cluster.client.transport, {
    async before() {
      if (++lists !== 2) return;
      await configMaps().delete("replaced");
      await configMaps().create({ metadata });
    },
  });
  await waitForDeletion(new Client(replacing, "test"), "v1/ConfigMap", "replaced");
  expect(lists).toBe(2);

  const deleted = await configMaps().delete("replaced");
  const replacement = await configMaps().create({ metadata });
  await cluster.waitForDeletion("v1/ConfigMap", deleted, { timeout: 0 });
  await expect(
    waitForDeletion(cluster.client, "v1/ConfigMap", replacement, {
      timeout: 0,
      namespace: "other",
    }),
  ).rejects.toThrow("default/replaced, which nothing has deleted");
});

test("waitForDeletion says so if it has lost the server, and refuses an untrimmed name", async () => {
  await configMaps().create({ metadata: { name: "unseen" } });
  let lists = 0;
  const failing = intercept(cluster.client.transport, {
    async before() {
      if (++lists > 1) throw new Error("connection refused");
    },
  });
  await expect(
    waitForDeletion(new Client(failing, "test"), "v1/ConfigMap", "unseen", { timeout: 1000 }),
  ).rejects.toThrow("which cannot be read: connection refused");
  await expect(cluster.waitForDeletion("v1/ConfigMap", "unseen\n")).rejects.toThrow("line break");
  const pod = { kind: "Pod", metadata: { name: "unseen" } };
  await expect(cluster.waitForDeletion("v1/ConfigMap", pod as never)).rejects.toThrow("is a Pod");
});

test("waitFor matches a condition in any case, and with a status", async () => {
  const { name } = (await cluster.in("v1/Node").list()).items[0]!.metadata;
  await cluster.waitFor("v1/Node", name, "ready");
  const check = (condition: string) =>
    waitFor(cluster.client, "v1/Node", name, condition, { timeout: 0 });
  await check("Ready=TRUE");
  await check("memorypressure=false");
  await expect(check("Ready=False")).rejects.toThrow("does not meet the condition");
});

test("the waits take a name with a selector's special characters", async () => {
  const kind = "rbac.authorization.k8s.io/v1/Role";
  const name = "a,b=c\\d";
  await cluster.in(kind).create({ metadata: { name } });
  await cluster.waitFor(kind, name, () => true);
  await expect(cluster.waitForDeletion(kind, name, { timeout: 0 })).rejects.toThrow("nothing has");
});

test("apply keeps the fields of another fieldManager", async () => {
  const apply = (fieldManager: string, data: Record<string, string>) =>
    cluster.client.apply("v1/ConfigMap", { metadata: { name: "shared" }, data }, { fieldManager });
  await apply("one", { a: "1" });
  expect((await apply("two", { b: "2" })).data).toEqual({ a: "1", b: "2" });
});

test("delete works although the read before it fails", async () => {
  await configMaps().create({ metadata: { name: "unreadable" } });
  const failing = intercept(cluster.client.transport, {
    before(verb) {
      if (verb === "get") throw new Error("connection reset");
    },
  });
  const client = new Client({ ...failing, deletesWithStatus: true }, "test");
  expect((await client.in("v1/ConfigMap").delete("unreadable")).metadata.name).toBe("unreadable");
  await expect(configMaps().get("unreadable")).rejects.toThrow("not found");
});

test("cluster.apply warns about what applyManifests refuses", async () => {
  using warn = silenced();
  expect(await cluster.apply("")).toEqual([]);
  const stray = "{apiVersion: v1, kind: Secret, metadata: {name: stray, namespace: default}}";
  expect(await cluster.apply(stray, "kube-public")).toHaveLength(1);
  expect(warn.mock.calls.flat()).toEqual([
    "kubun: apply: no objects passed to apply",
    "kubun: apply: the Secret stray is in the namespace default, not in kube-public",
  ]);
});

test("a ClusterRole can be applied as a Role, but not the other way", async () => {
  using warn = silenced();
  const metadata = { name: "template" };
  const { client } = cluster;
  const role = await client.apply("rbac.authorization.k8s.io/v1/Role", {
    kind: "ClusterRole",
    metadata,
  });
  expect(role.kind).toBe("Role");
  expect(warn.mock.calls.join()).toContain("is applied as a Role");
  expect(() => client.apply("rbac.authorization.k8s.io/v1/ClusterRole", role)).toThrow("is a Role");
});

test("an operator runs with any name, and as a class with its own field finalizer", async () => {
  using warn = silenced();
  const end = new AbortController();
  class Backups {
    of = builtin("v1/Namespace");
    finalizer = "backups";
    reconcile = async (): Promise<void> => end.abort();
  }
  await operate(cluster.client.named("BackupOperator"), new Backups(), end.signal);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("ignoring a field of Backups")]]);
  const { items } = await cluster.in("coordination.k8s.io/v1/Lease", "default").list();
  expect(items.map(({ metadata }) => metadata.name)).toEqual([
    expect.stringMatching(/^backupoperator-[\da-f]+$/),
  ]);
});
