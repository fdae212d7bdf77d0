import { describe, expect, mock, test } from "bun:test";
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

describe("the work estimate", () => {
  const PODS = "/api/v1/namespaces/a/pods";

  /** The seats of a request among 5000 pods, while there are 50 watches of a path. */
  async function seatsOf(line: string, watched: string, hasEnded = false): Promise<unknown> {
    const acquire = mock((_flow: unknown, _attributes: unknown, _seats: number) => () => {});
    const fairness = { classify: () => ({ headers: [] }), acquire } as unknown as FlowController;
    const find = () => ({ watchCache: { size: 5000 } }) as never;
    const chain = chainOf([withPriorityAndFairness(fairness, { find })]);
    for (let i = 0; i < 50; i++) {
      const watch = requestOf(`GET ${watched}&watch=1`);
      await chain(watch);
      if (hasEnded) watch.done();
    }
    await chain(requestOf(line));
    return acquire.mock.lastCall?.[2];
  }

  test.each([
    ["/api/v1/pods?", 5],
    [`${PODS}?`, 5],
    [`${PODS}?fieldSelector=metadata.name=b`, 5],
    [`${PODS}?fieldSelector=metadata.name=c`, 1],
    ["/api/v1/namespaces/other/pods?", 1],
    ["/api/v1/pods?fieldSelector=spec.nodeName=one", 1],
    ["/api/v1/pods?fieldSelector=spec.nodeName=", 5],
  ])("of a write under watches of %s is %d", async (watched, seats) => {
    expect(await seatsOf(`PUT ${PODS}/b`, watched)).toBe(seats);
  });

  test("of a write ignores watches that have ended", async () => {
    expect(await seatsOf(`PUT ${PODS}/b`, `${PODS}?`, true)).toBe(1);
  });

  test("of a token and of a list of one name is one seat", async () => {
    const token = "POST /api/v1/namespaces/a/serviceaccounts/b/token";
    expect(await seatsOf(token, "/api/v1/serviceaccounts?")).toBe(1);
    expect(await seatsOf(`GET ${PODS}?fieldSelector=metadata.name=b`, `${PODS}?`)).toBe(1);
    expect(await seatsOf(`GET ${PODS}`, `${PODS}?`)).toBe(50);
  });
});
