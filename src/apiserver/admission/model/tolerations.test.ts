import { expect, test } from "bun:test";
import type { Toleration } from "../../../api/gen/core/v1.ts";
import { covers, mergeTolerations } from "./tolerations.ts";

const narrow: Toleration = { key: "a", operator: "Equal", value: "1", effect: "NoExecute" };
const wide: Toleration = { key: "a", operator: "Exists" };

test("a toleration covers those with its key, effect and value, for at most its time", () => {
  expect(covers(wide, narrow)).toBe(true);
  expect(covers(narrow, wide)).toBe(false);
  expect(covers({ operator: "Exists" }, narrow)).toBe(true);
  expect(covers({ operator: "Equal", value: "1" }, narrow)).toBe(false);
  expect(covers({ ...wide, effect: "NoSchedule" }, narrow)).toBe(false);
  const brief = { ...narrow, tolerationSeconds: 5 };
  expect([covers(narrow, brief), covers(brief, narrow)]).toEqual([true, false]);
});

test("a merge keeps the first of equal tolerations, and drops covered ones from both lists", () => {
  const other = { key: "b", value: "1" };
  expect(mergeTolerations([narrow, other], [wide, other])).toEqual([other, wide]);
});
