import { expect, test } from "bun:test";
import { badRequest } from "../../api/status.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withWarningRecorder } from "./warning.ts";

test("an error response has the warnings that preceded the error", async () => {
  const chain = chainOf([withWarningRecorder], (c) => {
    c.get("warnings").add("deprecated");
    throw badRequest("wrong");
  });
  expect((await chain(requestOf("POST /api/v1/nodes"))).headerFields.warning).toEqual([
    '299 - "deprecated"',
  ]);
});
