import { expect, test } from "bun:test";
import { healthEndpoints } from "./health-endpoints.ts";

test.each([
  ["its source is down", "watch failed", "watch failed", [200, 200, 500]],
  ["it serves from a stale view", undefined, "watch failed", [200, 200, 500]],
  ["it is broken by itself", "no table", undefined, [500, 200, 500]],
])("/healthz, /livez and /readyz of a component while %s", (_, problem, stale, expected) => {
  const answer = healthEndpoints({ notReady: () => problem, apiProblem: () => stale });
  expect(["/healthz", "/livez", "/readyz"].map((path) => answer(path).status)).toEqual(expected);
});
