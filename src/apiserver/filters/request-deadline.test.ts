import { expect, test } from "bun:test";
import { chainOf, requestOf } from "../testing/filters.ts";
import { requestedTimeout, withRequestDeadline } from "./request-deadline.ts";

test("?timeout= is a duration, and empty or zero means the default", () => {
  const timeoutOf = (text: string) => requestedTimeout(new URLSearchParams(text));
  expect(["", "timeout=", "timeout=0s", "timeout=1.5s", "timeout=3m"].map(timeoutOf)).toEqual([
    undefined,
    undefined,
    undefined,
    1500,
    180_000,
  ]);
  expect(() => timeoutOf("timeout=invalid")).toThrow(
    'invalid timeout specified in the request URL - time: invalid duration "invalid"',
  );
});

test("an invalid ?timeout= gets 400, unless the request is long-running", async () => {
  const chain = chainOf([withRequestDeadline]);
  expect((await chain(requestOf("GET /api/v1/pods?timeout=soon"))).code).toBe(400);
  expect((await chain(requestOf("GET /api/v1/pods?timeout=soon&watch=1"))).code).toBe(200);
});
