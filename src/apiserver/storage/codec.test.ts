import { expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { Codec } from "./codec.ts";

const codec = () => {
  const none = () => {
    throw new Error("not asked for protobuf");
  };
  return new Codec({ decode: none, encode: none }, "application/json");
};

test("what this process wrote is not parsed when it comes back", () => {
  const c = codec();
  const object: KubeObject = { metadata: { name: "a", labels: { b: "c" } } };
  const value = c.encode(object);
  const first = c.decode({ value, modRevision: 7 });
  expect(first.metadata).toEqual({ name: "a", labels: { b: "c" }, resourceVersion: "7" });
  expect(first.metadata.labels).toBe(object.metadata.labels!);
  expect(c.decode({ value, modRevision: 7 })).toEqual(first);
  expect(c.decode({ value, modRevision: 8 }).metadata.resourceVersion).toBe("8");
});

test("old values in the store do not keep their objects alive", async () => {
  const c = codec();
  const made = () => {
    const kept: Uint8Array[] = [];
    const objects: WeakRef<KubeObject>[] = [];
    for (let i = 0; i < 200; i++) {
      kept.push(c.encode({ metadata: { name: `a${i}` } }));
      objects.push(new WeakRef(c.decode({ value: kept[i]!, modRevision: i + 1 })));
    }
    return { kept, objects };
  };
  const { kept, objects } = made();
  // A weak reference holds its target until the turn ends.
  await new Promise((done) => setImmediate(done));
  Bun.gc(true);
  // Conservative stack scanning may keep a few objects alive.
  expect(objects.filter((o) => o.deref()).length).toBeLessThan(20);
  expect(kept).toHaveLength(200);
});
