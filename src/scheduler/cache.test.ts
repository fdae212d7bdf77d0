import { expect, test } from "bun:test";
import { Cache } from "./cache.ts";
import { podInfo } from "./pod-info.ts";
import { defaultProfile, node, pod } from "./testing.ts";

test("assumed pods expire if their binding is never confirmed", () => {
  const cache = new Cache();
  cache.setNode(node("a"));
  const [one, two, three, four] = ["one", "two", "three", "four"].map((name) => pod(name));
  for (const assumed of [one, two, three, four])
    cache.assumePod(podInfo(assumed!, cache.columns, defaultProfile), "a");
  cache.finishBinding("default/two", 100);
  cache.finishBinding("default/one", 200);
  cache.finishBinding("default/three", 300);
  expect(cache.nextExpiry).toBe(100);
  cache.setPod({ ...two!, spec: { ...two!.spec, nodeName: "a" } });
  expect(cache.nextExpiry).toBe(200);
  expect(cache.cleanupAssumedPods(199)).toEqual([]);
  expect(cache.cleanupAssumedPods(200)).toEqual(["default/one"]);
  cache.forgetPod("default/three");
  // The fourth pod's binding is still in progress.
  expect([cache.nextExpiry, [...cache.node("a")!.pods.keys()]]).toEqual([
    undefined,
    ["default/four", "default/two"],
  ]);
});

test.each([
  ["a status update", { uid: "1", generation: 1 }, "1", true],
  ["a resize", { uid: "1", generation: 2 }, "2", false],
  ["a new pod of the same name", { uid: "2", generation: 1 }, "2", false],
  ["an API server that counts no generations", { uid: "1" }, "2", false],
])("a pod's usage is right after %s", (_, identity, cpu, isReused) => {
  const cache = new Cache();
  cache.setNode(node("a"));
  const set = (metadata: object, cpu: string) => {
    const bound = pod("one", { requests: { cpu }, spec: { nodeName: "a" } });
    const next = { ...bound, metadata: { ...bound.metadata, ...metadata } };
    cache.setPod(next);
    const { info } = cache.placement("default/one")!;
    expect(info.pod).toBe(next);
    return info.usage;
  };
  const before = set({ uid: "1", generation: 1 }, "1");
  const after = set(identity, cpu);
  expect(after.nonzeroCpu).toBe(1000 * Number(cpu));
  expect(after === before).toBe(isReused);
});
