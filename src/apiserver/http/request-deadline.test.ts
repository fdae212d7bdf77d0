import { expect, test } from "bun:test";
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
  expect(() => timeoutOf("timeout=invalid")).toThrow('invalid timeout specified in the request URL - time: invalid duration "invalid"');
});

test("a response within the deadline is returned", async () => {
  expect(await withRequestDeadline(10_000, Promise.resolve("there"))).toBe("there");
  expect(withRequestDeadline(1, new Promise(() => {}))).rejects.toThrow("request did not complete within the allotted timeout");
});
