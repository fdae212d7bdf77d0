import { expect, test } from "bun:test";
import type * as batch from "../../api/gen/batch/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { makePod } from "../../pod/testing.ts";
import {
  matchPodFailurePolicy,
  matchSuccessPolicy,
  pastBackoffLimitOnFailure,
} from "./policies.ts";

const job = (spec: object) =>
  ({
    metadata: {},
    spec: { completions: 9, template: { spec: { restartPolicy: "OnFailure" } }, ...spec },
  }) as batch.Job;
const pod = (phase: string) =>
  ({
    ...makePod(),
    status: {
      phase,
      conditions: [{ type: "DisruptionTarget", status: "True" }],
      containerStatuses: [0, 3].map((exitCode) => ({
        name: `c${exitCode}`,
        restartCount: 1,
        state: { terminated: { exitCode } },
      })),
    },
  }) as core.Pod;

test.each<[object, boolean]>([
  [{ onExitCodes: { operator: "NotIn", values: [3] } }, false],
  [{ onExitCodes: { operator: "NotIn", values: [4] } }, true],
  [{ onExitCodes: { operator: "In", values: [3], containerName: "c3" } }, true],
  [{ onExitCodes: { operator: "In", values: [3], containerName: "c0" } }, false],
  [{ onPodConditions: [{ type: "DisruptionTarget" }] }, true],
  [{ onPodConditions: [{ type: "DisruptionTarget", status: "False" }, { type: "Other" }] }, false],
])("the podFailurePolicy rule %j matches: %p", (rule, matches) => {
  expect(
    matchPodFailurePolicy(
      job({ podFailurePolicy: { rules: [{ action: "Ignore", ...rule }] } }),
      pod("Failed"),
    ).countsAsFailure,
  ).toBe(!matches);
});

test("only the restarts of active pods count against the backoffLimit", () => {
  expect(
    ["Pending", "Running", "Failed"].map((phase) =>
      pastBackoffLimitOnFailure(job({ backoffLimit: 2 }), [pod(phase)]),
    ),
  ).toEqual([true, true, false]);
});

test.each<[batch.SuccessPolicyRule, boolean]>([
  [{ succeededIndexes: "2-3" }, true],
  [{ succeededIndexes: "2-4" }, false],
  [{ succeededIndexes: "20" }, false],
  [{ succeededCount: 4 }, true],
  [{ succeededCount: 5 }, false],
])("the indexes 0, 2, 3 and 6 meet the successPolicy %j: %p", (rule, isMet) => {
  expect(
    matchSuccessPolicy(job({ successPolicy: { rules: [rule] } }), new Set([0, 2, 3, 6])) !==
      undefined,
  ).toBe(isMet);
});
