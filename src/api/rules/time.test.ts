import { expect, test } from "bun:test";
import { microTimestamp, timestamp } from "./time.ts";

test("a timestamp is truncated to seconds, or written with microseconds", () => {
  const moment = Date.UTC(2026, 0, 2, 3, 4, 5, 999);
  expect([timestamp(moment), microTimestamp(moment)]).toEqual([
    "2026-01-02T03:04:05Z",
    "2026-01-02T03:04:05.999000Z",
  ]);
});
