import { expect, test } from "bun:test";
import { InFlight } from "../http/inflight.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withMaxInFlightLimit } from "./max-in-flight.ts";

test("a request holds its slot until its response is sent, and a watch needs none", async () => {
  const chain = chainOf([withMaxInFlightLimit(new InFlight(1, 1))]);
  const codeOf = async (line: string) => (await chain(requestOf(line))).code;
  const first = requestOf("GET /api/v1/pods");
  await chain(first);
  expect(await codeOf("GET /api/v1/pods")).toBe(429);
  expect(await codeOf("GET /api/v1/pods?watch=1")).toBe(200);
  expect(await codeOf("POST /api/v1/nodes")).toBe(200);
  first.done();
  expect(await codeOf("GET /api/v1/pods")).toBe(200);
});
