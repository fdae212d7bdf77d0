import { expect, test } from "bun:test";
import { type DeletionResult, nextConditions } from "./core.ts";

const done: DeletionResult = {
  discoveryFailures: [],
  deletionFailures: [],
  remaining: new Map(),
  finalizers: new Map(),
};
const stuck: DeletionResult = {
  ...done,
  discoveryFailures: ["a/v1"],
  deletionFailures: ["refused"],
  remaining: new Map([
    ["pods", 1],
    ["jobs", 2],
  ]),
};

test("a terminating namespace says what holds it, and since when", () => {
  const first = nextConditions(undefined, stuck, 0);
  expect(first.map(({ status }) => status)).toEqual(["True", "False", "True", "True", "False"]);
  expect(first[3]!.message).toMatch(/jobs has 2 .* pods has 1/);
  expect(nextConditions(first, stuck, 1000)).toBe(first);
  const later = nextConditions(first, { ...done, deletionFailures: ["timeout"] }, 1000);
  expect(later.map(({ lastTransitionTime }) => Date.parse(lastTransitionTime!))).toEqual([
    1000, 0, 0, 1000, 0,
  ]);
  expect(later[2]!.message).toEndWith("timeout");
  expect(nextConditions(later, done, 2000).filter(({ status }) => status === "True")).toEqual([]);
});
