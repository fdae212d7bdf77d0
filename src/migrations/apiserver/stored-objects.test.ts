import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { StoreError } from "../../client/etcd/store-client.ts";
import { StoredObjects } from "./stored-objects.ts";
import { intercepted, storesOf, storeWith, textAt } from "./testing.ts";

const configMap = (data = {}): core.ConfigMap => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: {},
  data,
});
const withOurs = (each: core.ConfigMap): core.ConfigMap => ({
  ...each,
  data: { ...each.data, ours: "1" },
});

/** A store with a ConfigMap of each size in KiB. */
const storeOf = (sizes: readonly number[]) =>
  storeWith(
    Object.fromEntries(
      sizes.map((size, i) => [`configmaps/${i}`, configMap({ text: "x".repeat(size * 1024) })]),
    ),
  );

test("a rewrite keeps another server's concurrent write, and a key's lease", async () => {
  const store = await storeOf([0, 0]);
  const key = Buffer.from("/registry/configmaps/0");
  const lease = (await store.leaseGrant(60)).id;
  const value = Buffer.from(JSON.stringify(configMap({ theirs: "1" })));
  let conflicts = 2;
  const client = intercepted(
    store,
    () => conflicts-- > 0 && store.txn([], [{ type: "put", key, value, lease }]),
  );
  await new StoredObjects(storesOf(client)).rewrite("configmaps/", withOurs);
  expect(await textAt(store, "configmaps/1")).toContain("ours");
  expect(JSON.parse((await textAt(store, "configmaps/0"))!)).toEqual(
    configMap({ theirs: "1", ours: "1" }),
  );
  expect((await store.range(key)).kvs[0]!.lease).toBe(lease);
  await store.close();
});

test.each([
  ["many objects", Array<number>(1001).fill(0), [...Array<number>(10).fill(100), 1]],
  ["large objects", [600, 200, 200, 200, 200], [1, 2, 2]],
  ["no objects", [], []],
])("a rewrite of %s stays within etcd's limits for a transaction", async (_, sizes, expected) => {
  const batches: number[] = [];
  const client = intercepted(await storeOf(sizes), (ops) => batches.push(ops.length));
  await new StoredObjects(storesOf(client)).rewrite("configmaps/", withOurs);
  expect(batches).toEqual(expected);
});

test("an etcd with lower limits gets single writes, and another failure stops the rewrite", async () => {
  const store = await storeOf([0, 0]);
  const rewrite = (error: unknown): Promise<void> => {
    const client = intercepted(store, (ops) => ops.length > 1 && Promise.reject(error));
    return new StoredObjects(storesOf(client)).rewrite("configmaps/", withOurs);
  };
  for (const error of [new StoreError("no-space", "full"), { reason: "invalid" }])
    await expect(rewrite(error)).rejects.toBe(error);
  await rewrite(new StoreError("invalid", "too many operations"));
  expect(await textAt(store, "configmaps/1")).toContain("ours");
});

test("a rewrite leaves what is unmarked, unchanged, encrypted or no object", async () => {
  const store = await storeWith({
    "a/unmarked": configMap(),
    "a/unchanged": configMap({ mark: "", ours: "1" }),
    "a/encrypted": "k8s:enc:x",
    "a/text": "mark",
    "a/without-kind": { metadata: { name: "mark" } },
  });
  const objects = new StoredObjects(storesOf(intercepted(store, () => expect.unreachable())));
  await objects.rewrite("a/", withOurs, /mark/);
  expect([...objects.undecrypted]).toEqual(["/registry/a/encrypted"]);
});

test("an object is found and changed in any store, and created only in the main one, once", async () => {
  const main = await storeWith({});
  const other = await storeWith({ a: configMap() });
  const objects = new StoredObjects(storesOf(main, other));
  await objects.update("a", withOurs);
  expect(await objects.get<core.ConfigMap>("a")).toEqual(configMap({ ours: "1" }));
  await objects.update("a", () => "delete");
  expect(await objects.get("a")).toBeUndefined();
  for (const text of ["first", "second"]) await objects.create("b", configMap({ text }));
  expect(await textAt(main, "b")).toContain("first");
});

test("a rewrite applies its change once to each object, and can delete", async () => {
  const store = await storeWith({ "a/kept": configMap({ text: "a" }), "a/gone": configMap() });
  await new StoredObjects(storesOf(store)).rewrite<core.ConfigMap>("a/", ({ data }) =>
    data?.text ? configMap({ text: `${data.text}b` }) : "delete",
  );
  expect(await textAt(store, "a/kept")).toContain('"ab"');
  expect(await textAt(store, "a/gone")).toBeUndefined();
});
