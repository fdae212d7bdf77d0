import { expect, test } from "bun:test";
import { jsonSize } from "./limits.ts";

test.each<[unknown]>([[{}], [[]], [{ a: 1 }], [{ a: { b: [1, "two", null], c: {} }, d: true }]])(
  "jsonSize is the length of the text %j",
  (value) => {
    expect(jsonSize(value, 100)).toBe(JSON.stringify(value).length);
  },
);
