import { expect, spyOn, test } from "bun:test";
import { MemoryStore } from "../../store/memory.ts";
import { visitAll } from "./prefix.ts";

test("a store in this process is read in pages of 100 keys, so that a load can pause often", async () => {
  const store = new MemoryStore();
  const keys = Array.from({ length: 250 }, (_, i) => `/a/${1000 + i}`);
  for (const key of [...keys, "/b/1"])
    await store.txn([], [{ type: "put", key: Buffer.from(key), value: Buffer.from("v") }]);
  using range = spyOn(store, "range");
  const visited: string[] = [];
  await visitAll(store, "/a/", ({ key }) => visited.push(Buffer.from(key).toString()));
  expect(visited).toEqual(keys);
  expect(range).toHaveBeenCalledTimes(3);
  store.stop();
});
