import { expect, test } from "bun:test";
import { InFlight } from "../http/inflight.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import type { Filter } from "./context.ts";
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

test("system:masters is served beyond the limit, without a slot", async () => {
  const inflight = new InFlight(1, 1);
  const asAdmin: Filter = (c, next) => {
    c.env.state.user = { name: "admin", groups: ["system:masters"] };
    return next();
  };
  const chain = chainOf([asAdmin, withMaxInFlightLimit(inflight)]);
  for (const line of ["GET /api", "GET /api", "POST /api/v1/nodes", "POST /api/v1/nodes"])
    expect((await chain(requestOf(line))).code).toBe(200);
  expect([inflight.readOnly, inflight.mutating]).toEqual([1, 1]);
});

test("a limit of 0 means none, and requests are still counted", async () => {
  const inflight = new InFlight(0, 1);
  const chain = chainOf([withMaxInFlightLimit(inflight)]);
  for (let i = 0; i < 3; i++) expect((await chain(requestOf("GET /api"))).code).toBe(200);
  expect(inflight.readOnly).toBe(3);
});
