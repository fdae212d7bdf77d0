import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { groupByPriority, shutdownGroups } from "./groups.ts";

const settings = {
  shutdownGracePeriod: 0,
  shutdownGracePeriodCriticalPods: 0,
  shutdownGracePeriodByPodPriority: [],
};

test("the end of the grace period is reserved for critical pods", () => {
  expect(shutdownGroups(settings)).toEqual([]);
  expect(
    shutdownGroups({
      ...settings,
      shutdownGracePeriod: 30_000,
      shutdownGracePeriodCriticalPods: 10_000,
    }),
  ).toEqual([
    { priority: 0, seconds: 20 },
    { priority: 2_000_000_000, seconds: 10 },
  ]);
});

test("each pod is stopped with the highest group that its priority reaches", () => {
  const shutdownGracePeriodByPodPriority = [
    { priority: 1000, seconds: 10 },
    { priority: 10, seconds: 60 },
  ];
  const pod = (priority?: number) =>
    ({ metadata: { name: String(priority) }, spec: { priority } }) as unknown as coreV1.Pod;
  const groups = shutdownGroups({ ...settings, shutdownGracePeriodByPodPriority });
  const found = groupByPriority(groups, [undefined, -5, 10, 999, 1000, 5000].map(pod));
  expect(found.map(([{ priority }, pods]) => [priority, pods.map((p) => p.metadata.name)])).toEqual(
    [
      [10, ["undefined", "-5", "10", "999"]],
      [1000, ["1000", "5000"]],
    ],
  );
});

test("inconsistent grace periods are rejected with upstream's messages", () => {
  const wrong = (given: Partial<typeof settings>) => () =>
    shutdownGroups({ ...settings, ...given });
  expect(wrong({ shutdownGracePeriodCriticalPods: 2000 })).toThrow(
    "invalid configuration: shutdownGracePeriodCriticalPods 2s must be <= shutdownGracePeriod 0s",
  );
  expect(wrong({ shutdownGracePeriod: 500 })).toThrow(
    "shutdownGracePeriod 0.5s must be either zero or otherwise >= 1 sec",
  );
  const both = {
    shutdownGracePeriod: 5000,
    shutdownGracePeriodByPodPriority: [{ priority: 0, seconds: 1 }] as never[],
  };
  expect(wrong(both)).toThrow(
    "Cannot specify both shutdownGracePeriodByPodPriority and shutdownGracePeriod at the same time",
  );
});
