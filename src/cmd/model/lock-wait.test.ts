import { expect, test } from "bun:test";
import { type Decision, decideForStop, type Holder } from "./lock-wait.ts";

const start: Holder = { work: "start", isShared: false };
const stop: Holder = { work: "stop", isShared: false };

test.each<[string, Holder | undefined, number, number | undefined, Decision]>([
  ["leaves a start some time", start, 9, undefined, "wait"],
  ["ends a start that hangs", start, 10, undefined, "end"],
  ["ends a start at once without a grace period", start, 0, 0, "end"],
  ["waits for a stop whose pods have time left", stop, 100, 300, "wait"],
  ["ends a stop that gives its pods more time", stop, 30, 0, "end"],
  ["never ends a restore or a rotation", { isShared: false }, 86_400, 0, "wait"],
  ["waits for a backup", { isShared: true }, 59, undefined, "wait"],
  ["goes on beside a backup that takes long", { isShared: true }, 60, undefined, "share"],
  ["does not end a clone of its cluster", { ...start, isShared: true }, 60, 0, "share"],
  ["waits for a holder that it cannot see", undefined, 59, undefined, "wait"],
  ["does without the lock in the end", undefined, 60, undefined, "go-on"],
])("a stop %s", (_, holder, waited, gracePeriod, decision) => {
  expect(decideForStop(holder, waited, gracePeriod)).toBe(decision);
});
