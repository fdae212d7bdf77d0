// The storage on an etcd that comes back without its data.
//
// @integration
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdClient } from "../../client/etcd/grpc.ts";
import { Store } from "../../store/mod.ts";
import { freePort } from "../../testing/ports.ts";
import { until } from "../../testing/until.ts";
import type { ProtobufSerializer } from "./codec.ts";
import { Storage } from "./storage.ts";
import { thing } from "./testing.ts";

const TIMEOUT = 60_000;

test("after etcd has lost its data, writes are refused and the cache is kept until it is back", async () => {
  await using cleanup = new AsyncDisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "kubun-rollback-"));
  cleanup.defer(() => rmSync(dir, { recursive: true, force: true }));
  const port = freePort();
  let store: Store | undefined;
  cleanup.defer(() => store?.stop());
  const restartWith = async (data: string): Promise<Store> => {
    await store?.stop();
    store = new Store({ dataDir: join(dir, data), listen: [{ host: "127.0.0.1", port }] });
    await store.start();
    return store;
  };
  await restartWith("original");
  const client = new EtcdClient({ endpoints: [`http://127.0.0.1:${port}`] });
  cleanup.defer(() => client.close());
  const storage = new Storage(client, "/registry", {} as ProtobufSerializer);
  cleanup.defer(() => storage.stop());
  const things = storage.addWatchCache("things");
  await storage.start();
  const create = (name: string) => storage.create(things, name, thing(name));
  const list = () => storage.consistentRead(things, {}, () => things.all().map(({ key }) => key));
  await create("a");
  await create("b");

  const empty = await restartWith("empty");
  const refusal = await until("a refusal", () =>
    create("lost").then(
      () => "accepted",
      ({ message }: Error) => message.includes("lost data") && message,
    ),
  );
  expect(refusal).toStartWith("etcd has lost data: its revision went back from 3 to");
  // Only a write that began before the disconnect was noticed can have reached etcd.
  const { revision } = empty.member.state.mvcc;
  await expect(create("later")).rejects.toThrow(refusal);
  expect(empty.member.state.mvcc.revision).toBe(revision);
  expect(await storage.checkReadiness(TIMEOUT)).toBe(refusal);
  // A restart of the API server would discard the last copy.
  expect(await storage.checkHealth(TIMEOUT)).toBeUndefined();
  expect(await list()).toEqual(["a", "b"]);
  await expect(storage.rangeAt(things, "", "", revision, 1)).rejects.toThrow(refusal);

  await restartWith("original");
  await until("readiness", async () => (await storage.checkReadiness(TIMEOUT)) === undefined);
  await create("c");
  expect(await list()).toEqual(["a", "b", "c"]);
});
