// @integration
import { expect, spyOn, test } from "bun:test";
import { configMaps } from "../../client/resources.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer } from "../../testing/api-server.ts";

test("a list that is older than the watch cache is read from etcd in batches", async () => {
  const store = new MemoryStore();
  const admin = { name: "admin", groups: ["system:masters"] };
  await using writer = await startApiServer({ store });
  let api = writer.api.transport(admin);
  const target = { ...configMaps, namespace: "default" };
  let resourceVersion = "";
  for (let i = 0; i < 1100; i++) {
    const metadata = { name: `map-${i}`, labels: { odd: String(i % 2) } };
    resourceVersion = (await api.create(target, { metadata })).metadata.resourceVersion!;
  }
  await api.delete({ ...target, name: "map-0" });
  // The history of this one begins now.
  await using reader = await startApiServer({ store });
  api = reader.api.transport(admin);
  using range = spyOn(store, "range");
  const sizes = async (options: { limit?: number; labelSelector?: string }) => {
    const exact = { ...options, resourceVersion, resourceVersionMatch: "Exact" } as const;
    const { items, metadata } = await api.list(target, exact);
    return [items.length, metadata.remainingItemCount, Boolean(metadata.continue)];
  };
  expect(await sizes({})).toEqual([1100, undefined, false]);
  expect(await sizes({ limit: 700 })).toEqual([700, 400, true]);
  expect(await sizes({ limit: 1000 })).toEqual([1000, 100, true]);
  expect(await sizes({ limit: 1100 })).toEqual([1100, undefined, false]);
  expect(await sizes({ limit: 520, labelSelector: "odd=1" })).toEqual([520, undefined, true]);
  expect(Math.max(...range.mock.calls.map(([, options]) => options?.limit ?? 0))).toBe(500);
});
