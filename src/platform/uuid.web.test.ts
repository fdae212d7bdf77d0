import { expect, test } from "bun:test";
import { randomUUID } from "./uuid.web.ts";

test("UUIDs are distinct, and have the format of version 4", () => {
  const uuids = new Set(Array.from({ length: 100 }, randomUUID));
  expect(uuids.size).toBe(100);
  for (const uuid of uuids)
    expect(uuid).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
});
