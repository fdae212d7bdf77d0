import { expect, test } from "bun:test";
import type { FlowController } from "../fairness/fairness.ts";
import { chainOf, requestOf } from "../testing/filters.ts";
import { withPriorityAndFairness } from "./priority-and-fairness.ts";

test.each([
  ["a list holds its seat until it is sent", "/api/v1/pods", ["acquired", "answered", "released"]],
  [
    "a watch holds its seat until it has started",
    "/api/v1/pods?watch=1",
    ["acquired", "released", "answered"],
  ],
  ["a log needs no seat", "/api/v1/namespaces/a/pods/b/log", ["answered"]],
])("%s", async (_, path, expected) => {
  const steps: string[] = [];
  const fairness = {
    classify: () => ({ headers: [] }),
    acquire() {
      steps.push("acquired");
      return () => steps.push("released");
    },
  } as unknown as FlowController;
  const request = requestOf(`GET ${path}`);
  await chainOf([withPriorityAndFairness(fairness, { find: () => undefined })])(request);
  steps.push("answered");
  request.done();
  expect(steps).toEqual(expected);
});
