import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import type * as policy from "../api/gen/policy/v1.ts";
import { Cache } from "./cache.ts";
import { nodesOf, podsNamed } from "./testing.ts";
import {
  inSparingOrder,
  isTerminatingByPreemption,
  singleVictimsOf,
  startOf,
  type Victim,
  WithoutVictims,
} from "./victims.ts";

/** A cache whose one node has these pods. */
function cacheWith(pods: readonly core.Pod[]): Cache {
  const cache = new Cache();
  cache.setNode(nodesOf(1, "9")[0]!);
  for (const pod of pods) cache.setPod({ ...pod, spec: { ...pod.spec, nodeName: "n0" } });
  return cache;
}

const cache = cacheWith(podsNamed("a1 a2 a3 b1 b2"));

const victim = (names: string, more: Partial<Victim> = {}): Victim => ({
  pods: names.split(" ").map((name) => cache.placement(`default/${name}`)!),
  priority: 0,
  isInGroup: false,
  start: "2021",
  ...more,
});

const budget = (status: object | undefined, namespace = "default") =>
  ({
    metadata: { name: "a", namespace },
    spec: { selector: { matchLabels: { app: "a" } } },
    status,
  }) as policy.PodDisruptionBudget;

test.each([
  [
    "a higher priority",
    victim("a1", { priority: 1, start: "2022" }),
    victim("b1 b2", { isInGroup: true }),
  ],
  ["a group", victim("a1", { isInGroup: true, start: "2022" }), victim("b1")],
  [
    "a larger group",
    victim("a1 a2", { isInGroup: true, start: "2022" }),
    victim("b1", { isInGroup: true }),
  ],
  ["an earlier start", victim("a1", { start: "2020" }), victim("b1")],
])("%s is spared first", (_, first, second) => {
  expect(inSparingOrder([first, second], [])[0]).toBe(first);
  expect(inSparingOrder([second, first], [])[0]).toBe(first);
});

test("a pod that has not started is younger than all that have, and then its creation counts", () => {
  const [pod] = podsNamed("p");
  const start = (creationTimestamp: string, startTime?: string): string =>
    startOf({
      ...victim("a1").pods[0]!.info,
      pod: { ...pod!, metadata: { creationTimestamp }, status: { startTime } },
    });
  const starts = [start("2022", "2023"), start("2020", "2024"), start("2018"), start("2019")];
  expect([...new Set(starts.toReversed())].sort()).toEqual(starts);
});

test("only pods below the priority are victims", () => {
  const pods = ["p", "q", "r"].flatMap((name, priority) => podsNamed(name, { priority }));
  const found = singleVictimsOf(cacheWith(pods).nodes(), 1);
  expect(found).toMatchObject([{ pods: [{ info: { key: "default/p" } }], isInGroup: false }]);
});

test.each([
  ["no budget", [], 0, "b1"],
  ["a budget that allows all", [budget({ disruptionsAllowed: 3 })], 0, "b1"],
  ["a budget that allows two", [budget({ disruptionsAllowed: 2 })], 1, "a2"],
  ["a budget that allows one", [budget({ disruptionsAllowed: 1 })], 2, "a2"],
  ["a budget without a status", [budget(undefined)], 3, "a1"],
  ["another namespace's budget", [budget(undefined, "other")], 0, "b1"],
  ["a budget that has counted a pod", [budget({ disruptedPods: { a1: "2026" } })], 2, "a2"],
  ["a strict and a lax budget", [budget(undefined), budget({ disruptionsAllowed: 9 })], 3, "a1"],
])(
  "with %s, violations count by pod, and their victims are spared first",
  (_, budgets, count, first) => {
    const victims = [victim("a2 a3"), victim("a1", { priority: 1 }), victim("b1", { priority: 2 })];
    expect(inSparingOrder(victims, budgets)[0]!.pods[0]!.info.key).toBe(`default/${first}`);
    using without = new WithoutVictims(cache, victims);
    const eviction = without.reprieve(budgets, () => false);
    expect(eviction.numPdbViolations).toBe(count);
    expect(eviction.victims.map(({ pod }) => pod.metadata.name).join(" ")).toBe("b1 a1 a2 a3");
  },
);

test("victims come back while the preemptor fits, and all of them in the end", () => {
  const present = () => cache.node("n0")!.pods.size;
  {
    using without = new WithoutVictims(cache, [
      victim("b1"),
      victim("a1 a2 a3"),
      victim("b2", { start: "2020" }),
    ]);
    expect(present()).toBe(0);
    const eviction = without.reprieve([], () => present() <= 1);
    expect(eviction.victims.map(({ pod }) => pod.metadata.name).join(" ")).toBe("a1 a2 a3 b1");
  }
  expect(present()).toBe(5);
});

test.each([
  ["a preempted pod", "2026", {}, true],
  ["a pod that is not deleted yet", undefined, {}, false],
  ["a pod that was evicted otherwise", "2026", { reason: "EvictionByEvictionAPI" }, false],
  ["a pod whose preemption was withdrawn", "2026", { status: "False" }, false],
  ["a pod with another condition", "2026", { type: "Ready" }, false],
])("whether a preemptor waits for %s", (_, deletionTimestamp, change, expected) => {
  const target = { type: "DisruptionTarget", status: "True", reason: "PreemptionByScheduler" };
  const conditions = [
    { type: "PodScheduled", status: "True" },
    { ...target, ...change },
  ];
  const pod = { metadata: { deletionTimestamp }, status: { conditions } } as core.Pod;
  expect(isTerminatingByPreemption(pod)).toBe(expected);
});
