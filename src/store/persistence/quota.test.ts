import { expect, test } from "bun:test";
import { checkQuota } from "./quota.ts";

test("a full cluster refuses new objects, but its objects can still change a little and be deleted", () => {
  const usage = { bytes: 990, bytesOf: (key: string) => (key === "stored" ? 100 : undefined) };
  const write = (key: string, bytes?: number) => () => checkQuota([{ key, bytes }], usage, 1000);
  expect(write("new", 10)).not.toThrow();
  expect(write("new", 11)).toThrow("the cluster is full");
  expect(write("stored", 100 + 1024)).not.toThrow();
  expect(write("stored", 100 + 1025)).toThrow("the cluster is full");
  expect(write("stored")).not.toThrow();
});
