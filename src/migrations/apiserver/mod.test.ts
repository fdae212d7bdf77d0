import { expect, test } from "bun:test";
import { gatesOf } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { visitAll } from "../../client/etcd/prefix.ts";
import { type StoreClient, StoreError } from "../../client/etcd/store-client.ts";
import { FORMAT } from "../format.ts";
import { FORMAT_KEY, migrateObjects } from "./mod.ts";
import { intercepted, storesOf, storeWith, textAt } from "./testing.ts";

const gates = gatesOf({ kubernetesVersion: DEFAULT_VERSION });
const CURRENT = `format=${FORMAT} migrated=${FORMAT}`;

const configMap = (name: string, data = {}): core.ConfigMap => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name, namespace: "a" },
  data,
});

test("the store's format stays until the cluster's record has had a good start", async () => {
  const store = await storeWith({ "configmaps/a/b": configMap("b") });
  await (await migrateObjects(storesOf(store), gates, 9))();
  expect(await textAt(store, FORMAT_KEY)).toBe(`format=0 migrated=${FORMAT}`);
  await (await migrateObjects(storesOf(store), gates, FORMAT))();
  expect(await textAt(store, FORMAT_KEY)).toBe(CURRENT);
});

test("a current store is opened without a write", async () => {
  const store = await storeWith({ [FORMAT_KEY]: CURRENT });
  const client = intercepted(store, () => expect.unreachable());
  await (await migrateObjects(storesOf(client), gates))();
});

test.each([
  [`format=${FORMAT + 1} migrated=${FORMAT + 1}`, "written by a newer version of kubun"],
  ["banana", "is damaged: delete it"],
])("the marker %p is refused", async (marker, message) => {
  const store = await storeWith({ [FORMAT_KEY]: marker });
  await expect(migrateObjects(storesOf(store), gates)).rejects.toThrow(message);
});

test("a newer release that has not had a good start can be rolled back", async () => {
  const store = await storeWith({ [FORMAT_KEY]: `format=${FORMAT} migrated=${FORMAT + 1}` });
  await migrateObjects(storesOf(store), gates);
  expect(await textAt(store, FORMAT_KEY)).toBe(CURRENT);
});

test("a full etcd, or an object that cannot be decrypted, postpones the marker", async () => {
  const store = await storeWith({ "configmaps/a/b": configMap("b") });
  const full = intercepted(store, () => Promise.reject(new StoreError("no-space", "full")));
  await (await migrateObjects(storesOf(full), gates))();
  expect(await textAt(store, FORMAT_KEY)).toBeUndefined();
  const sealed = await storeWith({ "secrets/a/b": "k8s:enc:x" });
  await (await migrateObjects(storesOf(sealed), gates))();
  expect(await textAt(sealed, FORMAT_KEY)).toBeUndefined();
});

test("an empty store is marked at once, and any error but a full etcd stops the start", async () => {
  const store = await storeWith({});
  for (const error of [new StoreError("invalid", "refused"), { reason: "no-space" }]) {
    const failing = intercepted(store, () => Promise.reject(error));
    await expect(migrateObjects(storesOf(failing), gates)).rejects.toBe(error);
  }
  await migrateObjects(storesOf(store), gates);
  expect(await textAt(store, FORMAT_KEY)).toBe(CURRENT);
});

test.each([
  [FORMAT, FORMAT, "lameduck 5"],
  [10, FORMAT, "lameduck 5s"],
  [FORMAT, 10, "lameduck 5s"],
])(
  "after the steps of format %d, with a record of %d, the Corefile has %p",
  async (done, record, text) => {
    const key = "configmaps/kube-system/coredns";
    const store = await storeWith({
      [FORMAT_KEY]: `format=9 migrated=${done}`,
      [key]: configMap("coredns", { Corefile: "lameduck 5" }),
    });
    await migrateObjects(storesOf(store), gates, record);
    expect(await textAt(store, key)).toContain(`"${text}"`);
    expect(await textAt(store, FORMAT_KEY)).toBe(`format=9 migrated=${FORMAT}`);
  },
);

test("a start that is killed before any one write leaves the same objects after the next", async () => {
  const role = (name: string) => ({
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "ClusterRole",
    metadata: { name, annotations: { "rbac.authorization.kubernetes.io/autoupdate": "true" } },
    rules: [{ verbs: ["get"], apiGroups: ["example.com"], resources: [name] }],
  });
  const old = {
    ...Object.fromEntries(["view", "edit", "admin"].map((n) => [`clusterroles/${n}`, role(n)])),
    "configmaps/kube-system/coredns": configMap("coredns", { Corefile: "lameduck 5" }),
    "statefulsets/a/b": { kind: "StatefulSet", metadata: {}, spec: { volumeClaimTemplates: [{}] } },
  };
  async function afterKillAt(write: number): Promise<{ texts: string[]; wasKilled: boolean }> {
    const store = await storeWith(old);
    const start = async (client: StoreClient) => (await migrateObjects(storesOf(client), gates))();
    let writes = 0;
    const dying = intercepted(
      store,
      () => ++writes >= write && Promise.reject(new Error("killed")),
    );
    await start(dying).catch((error: Error) => expect(error.message).toBe("killed"));
    await start(store);
    const texts: string[] = [];
    await visitAll(store, "/registry/", ({ value }) => {
      texts.push(`${Buffer.from(value)}`.replaceAll(/"(uid|creationTimestamp)":"[^"]*"/g, ""));
    });
    return { texts, wasKilled: writes >= write };
  }
  const { texts } = await afterKillAt(Number.POSITIVE_INFINITY);
  let write = 1;
  for (let next = await afterKillAt(write); next.wasKilled; next = await afterKillAt(++write))
    expect(next.texts, `write ${write}`).toEqual(texts);
  expect(write).toBeGreaterThan(10);
});

test("a step that a full etcd has stopped runs again, even if the marker would fit", async () => {
  const store = await storeWith({
    "configmaps/kube-system/coredns": configMap("coredns", { Corefile: "lameduck 5" }),
  });
  let writes = 0;
  const full = intercepted(
    store,
    () => writes++ === 0 && Promise.reject(new StoreError("no-space", "full")),
  );
  await (await migrateObjects(storesOf(full), gates))();
  expect(await textAt(store, FORMAT_KEY)).toBeUndefined();
});
