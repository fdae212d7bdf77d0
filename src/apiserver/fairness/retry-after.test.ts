import { expect, test } from "bun:test";
import { RetryAfter } from "./retry-after.ts";

test("Retry-After doubles up to 32 s while a level is overloaded, and then shrinks", () => {
  const retryAfter = new RetryAfter();
  const seen = new Set<number>();
  for (let ms = 0; ms < 90_000; ms += 100) seen.add(retryAfter.reject(ms));
  expect([...seen]).toEqual([1, 2, 4, 8, 16, 32]);
  expect([200_000, 300_000].map((ms) => retryAfter.reject(ms))).toEqual([31, 30]);
});

test("Retry-After stays at 1 s for two rejections per second", () => {
  const retryAfter = new RetryAfter();
  for (let ms = 0; ms < 10_000; ms += 500) expect(retryAfter.reject(ms)).toBe(1);
});
