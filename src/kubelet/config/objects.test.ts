import { expect, test } from "bun:test";
import { configMaps } from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { makePod } from "../../pod/testing.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";
import { ObjectCache } from "./objects.ts";

test("a missing object gives upstream's error, and is found once it is created", async () => {
  const api = new MemoryApi();
  const arrived = Promise.withResolvers<string>();
  const cache = new ObjectCache(api, arrived.resolve);
  try {
    const pod = makePod();
    await expect(cache.configMap(pod, "absent")).rejects.toThrow('configmap "absent" not found');
    await expect(cache.secret(pod, "absent")).rejects.toThrow('secret "absent" not found');
    await cache.configMap(pod, "absent").catch(() => {});
    await api.create(
      { ...configMaps, namespace: "ns" },
      { metadata: { name: "absent" }, data: { a: "b" } },
    );
    expect(await arrived.promise).toBe("u1");
    expect((await cache.configMap(pod, "absent")).data).toEqual({ a: "b" });
  } finally {
    await cache.stop();
  }
});

test("only the volumes of pods that used a deleted object keep it, and only for 30 seconds", async () => {
  const api = new MemoryApi();
  const clock = new SimulatedClock();
  let changes = 0;
  const cache = new ObjectCache(api, () => changes++, clock);
  try {
    const pod = makePod();
    const newPod = { ...pod, metadata: { ...pod.metadata, uid: "u2" } };
    await api.create({ ...configMaps, namespace: "ns" }, { metadata: { name: "a" } });
    await cache.forVolumes.configMap(pod, "a");
    await api.delete({ ...configMaps, namespace: "ns", name: "a" });
    await until("the deletion", () => changes === 1);
    clock.advance(29_999);
    expect((await cache.forVolumes.configMap(pod, "a")).metadata.name).toBe("a");
    await expect(cache.configMap(pod, "a")).rejects.toThrow("not found");
    await expect(cache.forVolumes.configMap(newPod, "a")).rejects.toThrow("not found");
    clock.advance(1);
    expect(changes).toBe(3);
    await expect(cache.forVolumes.configMap(pod, "a")).rejects.toThrow("not found");
  } finally {
    await cache.stop();
  }
});
