import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { syncStalePodDisruption } from "./stale.ts";

const now = Date.parse("2026-01-01T00:02:00Z");
const disrupted = (
  condition: Partial<coreV1.PodCondition>,
  overrides: Partial<coreV1.Pod["metadata"]> = {},
  phase: coreV1.PodPhase = "Running",
): coreV1.Pod => ({
  metadata: { name: "p", uid: "P", ...overrides },
  spec: { containers: [] },
  status: {
    phase,
    conditions: [
      {
        type: "DisruptionTarget",
        status: "True",
        lastTransitionTime: "2026-01-01T00:00:00Z",
        ...condition,
      },
    ],
  },
});

test("DisruptionTarget is reset on a pod that is not deleted within two minutes", () => {
  const [write] = syncStalePodDisruption(
    disrupted({ reason: "EvictionByEvictionAPI" }),
    now,
  )!.writes;
  expect(write).toMatchObject({
    op: "patch",
    subresource: "status",
    patch: { status: { conditions: [{ type: "DisruptionTarget", status: "False" }] } },
  });
  expect(
    syncStalePodDisruption(disrupted({ lastTransitionTime: "2026-01-01T00:01:30Z" }), now),
  ).toEqual({
    writes: [],
    requeueAfter: 90_000,
  });
});

test("DisruptionTarget is kept on a pod that is terminating, terminal, or terminated by its kubelet", () => {
  const others = [
    disrupted({}, { deletionTimestamp: "2026-01-01T00:00:10Z" }),
    disrupted({}, {}, "Failed"),
    disrupted({ reason: "TerminationByKubelet" }),
    disrupted({ status: "False" }),
  ];
  expect(others.map((pod) => syncStalePodDisruption(pod, now))).toEqual([
    undefined,
    undefined,
    undefined,
    undefined,
  ]);
});
