import { gatesOf } from "../../api/features/gates.ts";
import type { KubeObject } from "../../api/object.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { Codec } from "../../apiserver/storage/codec.ts";
import { protobufSerializer } from "../../apiserver/stored-form.ts";
import { visitAll } from "../../client/etcd/prefix.ts";
import type { Op, StoreClient } from "../../client/etcd/store-client.ts";
import { MemoryStore } from "../../store/memory.ts";
import { FORMAT_KEY, migrateObjects } from "./mod.ts";
import type { Stores } from "./stored-objects.ts";

const PREFIX = "/registry/";

export const storesOf = (...clients: StoreClient[]): Stores => ({
  prefix: PREFIX,
  codec: new Codec(protobufSerializer, "application/json"),
  clients,
});

/** A store without a marker. A value is an object or its JSON, by its key below the prefix. */
export async function storeWith(objects: Record<string, object | string>): Promise<MemoryStore> {
  const store = new MemoryStore();
  for (const [key, object] of Object.entries(objects)) {
    const value = Buffer.from(typeof object === "string" ? object : JSON.stringify(object));
    await store.txn([], [{ type: "put", key: Buffer.from(PREFIX + key), value }]);
  }
  return store;
}

/** Runs all steps on the objects of an earlier release, and returns what is stored afterwards. */
export async function migrated<T = KubeObject>(
  objects: Record<string, object | string>,
): Promise<Record<string, T>> {
  const store = await storeWith(objects);
  await migrateObjects(storesOf(store), gatesOf({ kubernetesVersion: DEFAULT_VERSION }));
  const after: Record<string, T> = {};
  await visitAll(store, PREFIX, (kv) => {
    const key = Buffer.from(kv.key).toString().slice(PREFIX.length);
    if (key !== FORMAT_KEY) after[key] = JSON.parse(Buffer.from(kv.value).toString()) as T;
  });
  await store.close();
  return after;
}

export async function textAt(store: StoreClient, key: string): Promise<string | undefined> {
  const [kv] = (await store.range(Buffer.from(PREFIX + key))).kvs;
  return kv && Buffer.from(kv.value).toString();
}

/** Calls `before` ahead of each transaction. */
export const intercepted = (
  store: StoreClient,
  before: (ops: readonly Op[]) => unknown,
): StoreClient =>
  ({
    range: store.range.bind(store),
    txn: async (...args: Parameters<StoreClient["txn"]>) => {
      await before(args[1]);
      return store.txn(...args);
    },
  }) as StoreClient;
