import { expect, test } from "bun:test";
import { LruCache } from "./lru-cache.ts";

test("an expired entry is not returned, and the next write evicts it", () => {
  let now = 0;
  const cache = new LruCache<number>(10, () => now);
  cache.set("a", 1, 1000);
  cache.set("b", 2, 1000);
  now = 900;
  cache.set("a", 3, 1000);
  now = 1500;
  expect([cache.get("a"), cache.get("b"), cache.size]).toEqual([3, undefined, 2]);
  cache.set("c", 4);
  expect([cache.get("a"), cache.size]).toEqual([3, 2]);
});

test("a full cache evicts the least recently used entry", () => {
  const cache = new LruCache<number>(4096);
  for (let i = 0; i < 5000; i++) cache.set(String(i), i);
  expect([cache.size, cache.get("903"), cache.get("904"), cache.get("4999")]).toEqual([
    4096,
    undefined,
    904,
    4999,
  ]);
  cache.set("new", 0);
  expect([cache.get("904"), cache.get("905")]).toEqual([904, undefined]);
});

test("the order of use survives changes at the start, in the middle and at the end", () => {
  for (const key of ["a", "b", "c"]) {
    const cache = new LruCache<number>(3);
    const keys = () => cache.entries().map(([name]) => name);
    const others = ["a", "b", "c"].filter((other) => other !== key);
    for (const name of ["a", "b", "c"]) cache.set(name, 1);
    cache.get(key);
    expect(keys()).toEqual([...others, key]);
    cache.set(others[1]!, 2);
    expect(keys()).toEqual([others[0]!, key, others[1]!]);
    cache.delete(others[1]!);
    for (const name of ["d", "e"]) cache.set(name, 1);
    expect(keys()).toEqual([key, "d", "e"]);
    expect(cache.size).toBe(3);
  }
});
