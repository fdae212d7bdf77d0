import { expect, test } from "bun:test";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withAuditInit } from "./audit-init.ts";

test("the Audit-Id is the client's, or else a new one", async () => {
  const named = requestOf("GET /api", { "audit-id": "mine" });
  const unnamed = requestOf("GET /api");
  await Promise.all([named, unnamed].map(chainOf([withAuditInit])));
  expect(named.state.responseHeaders).toEqual(["audit-id", "mine"]);
  expect(unnamed.state.responseHeaders).toEqual([
    "audit-id",
    expect.stringMatching(/^[\da-f-]{36}$/),
  ]);
});
