import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { seed } from "../testing/seed.ts";
import { ShardedMap, shardByNamespace } from "./sharded-map.ts";

const keys = ["a/x", "a/y", "ab/x", "b/x/y", "x", "y", ""];

function mapOf(...names: string[]): ShardedMap<{ key: string }> {
  const map = new ShardedMap<{ key: string }>(shardByNamespace);
  for (const key of names) map.set(key, { key });
  return map;
}

test("has the contents of a Map after any writes", async () => {
  const writes = fc.array(fc.tuple(fc.constantFrom(...keys), fc.boolean()), { maxLength: 40 });
  const property = fc.property(writes, (steps) => {
    const map = mapOf();
    const model = new Map<string, { key: string }>();
    for (const [key, isPut] of steps) {
      const value = { key };
      for (const each of [map, model]) {
        if (isPut) each.set(key, value);
        else each.delete(key);
      }
    }
    for (const key of keys) expect(map.get(key)).toBe(model.get(key)!);
    expect(map.size).toBe(model.size);
    expect([...map.keys()].sort()).toEqual([...model.keys()].sort());
    expect(map.toArray().map(({ key }) => key)).toEqual([...map.keys()]);
    expect([...map.values()]).toEqual(map.toArray());
    expect(map.inShard("a")).toEqual([...model.values()].filter(({ key }) => key.startsWith("a/")));
  });
  await fc.assert(property, { seed });
});

test("an iteration skips deleted entries, and continues after its shard is emptied", () => {
  const map = mapOf("a/1", "a/2", "b/1", "b/2", "c/1", "d/1");
  const visited: string[] = [];
  for (const key of map.keys()) {
    visited.push(key);
    if (key === "a/1") for (const gone of ["a/1", "a/2", "b/1", "c/1"]) map.delete(gone);
  }
  expect(visited).toEqual(["a/1", "b/2", "d/1"]);
});
