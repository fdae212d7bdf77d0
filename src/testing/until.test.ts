import { expect, test } from "bun:test";
import { badRequest, notFound } from "../api/status.ts";
import { until } from "./until.ts";

const missing = notFound({ group: "", resource: "endpoints" }, "back");

test("NotFound is retried", async () => {
  let attempts = 0;
  expect(await until("endpoints", () => (++attempts < 3 ? Promise.reject(missing) : "there"))).toBe("there");
});

test("the timeout's error names the condition", async () => {
  const waiting = until("endpoints", () => Promise.reject(missing), 5);
  await expect(waiting).rejects.toMatchObject({ message: "not within 5 ms: endpoints", cause: missing });
});

test("another error ends the wait at once", async () => {
  await expect(until("endpoints", () => Promise.reject(badRequest("wrong")))).rejects.toThrow("wrong");
});
