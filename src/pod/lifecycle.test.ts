import { expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { nextStep, type ObservedState, type Stage, timeUntilActiveDeadline } from "./lifecycle.ts";
import { makePod } from "./testing.ts";

const pod = makePod();
const deleted: coreV1.Pod = {
  ...pod,
  metadata: { ...pod.metadata, deletionTimestamp: "2026-01-01T00:00:00Z" },
};
const ofFile: coreV1.Pod = {
  ...deleted,
  metadata: { ...deleted.metadata, annotations: { "kubernetes.io/config.source": "file" } },
};
const evicted = { reason: "Evicted", message: "The node was low on memory" };
const plain: ObservedState = { pod, removed: false, termination: undefined, phase: "Running" };

/** Runs the state machine without failures until it waits. */
function runUntilWaiting(from: Stage, seen: Partial<ObservedState>): string[] {
  const trace: string[] = [];
  for (let stage = from; ;) {
    const next = nextStep(stage, { ...plain, ...seen });
    trace.push(...next.effects);
    if (next.next === next.stage) return [...trace, next.stage];
    stage = next.next;
  }
}

test.each<[what: string, from: Stage, seen: Partial<ObservedState>, runUntilWaiting: string[]]>([
  ["runs", "running", {}, ["sync", "running"]],
  [
    "is deleted in the API",
    "running",
    { pod: deleted },
    ["killPod", "publishFinalStatus", "cleanUp", "deleteFromApi", "removeLocalState", "finished"],
  ],
  [
    "is gone from its source",
    "running",
    { removed: true },
    ["killPod", "publishFinalStatus", "cleanUp", "removeLocalState", "finished"],
  ],
  [
    "came from a file that is gone",
    "running",
    { pod: ofFile },
    ["killPod", "publishFinalStatus", "cleanUp", "removeLocalState", "finished"],
  ],
  [
    "has run to its end",
    "running",
    { phase: "Succeeded" },
    ["killPod", "publishFinalStatus", "cleanUpKeepingData", "cleaned"],
  ],
  [
    "had to leave the node",
    "running",
    { termination: evicted },
    ["killPod", "publishFinalStatus", "cleanUpKeepingData", "cleaned"],
  ],
  [
    "had ended, and is deleted later",
    "cleaned",
    { pod: deleted, phase: "Failed" },
    ["deleteFromApi", "removeLocalState", "finished"],
  ],
  [
    "could not be ended at the first try",
    "terminating",
    {},
    ["killPod", "publishFinalStatus", "cleanUpKeepingData", "cleaned"],
  ],
  ["is finished", "finished", { removed: true }, ["finished"]],
])("a pod that %s", (_, from, seen, wanted) => {
  expect(runUntilWaiting(from, seen)).toEqual(wanted);
});

test("a pod is terminating as soon as it has to stop", () => {
  expect(nextStep("running", { ...plain, pod: deleted })).toMatchObject({
    stage: "terminating",
    next: "terminated",
  });
});

test("the active deadline counts from the start of a running pod", () => {
  const limited: coreV1.Pod = { ...pod, spec: { ...pod.spec, activeDeadlineSeconds: 10 } };
  const startTime = "2026-01-01T00:00:00Z";
  const at = (seconds: number) => Date.parse(startTime) + seconds * 1000;
  expect(timeUntilActiveDeadline(limited, { startTime, phase: "Running" }, at(4))).toBe(6000);
  expect(timeUntilActiveDeadline(limited, { startTime, phase: "Running" }, at(11))).toBe(-1000);
  expect(
    timeUntilActiveDeadline(limited, { startTime, phase: "Succeeded" }, at(11)),
  ).toBeUndefined();
  expect(timeUntilActiveDeadline(limited, {}, at(11))).toBeUndefined();
  expect(timeUntilActiveDeadline(pod, { startTime, phase: "Running" }, at(11))).toBeUndefined();
});
