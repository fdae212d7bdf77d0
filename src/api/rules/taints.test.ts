import { expect, test } from "bun:test";
import type * as coreV1 from "../gen/core/v1.ts";
import { countIntolerablePreferNoSchedule, findUntoleratedTaint, tolerates } from "./taints.ts";

const taint: coreV1.Taint = { key: "load", value: "950", effect: "NoExecute" };

const cases: [toleration: coreV1.Toleration, expected: boolean][] = [
  [{ operator: "Exists" }, true],
  [{ key: "load", value: "950" }, true],
  [{ key: "load", operator: "Equal", value: "0950" }, false],
  [{ key: "load", operator: "Exists", effect: "NoSchedule" }, false],
  [{ key: "other", operator: "Exists" }, false],
  [{ key: "load", operator: "Gt", value: "900" }, true],
  [{ key: "load", operator: "Lt", value: "900" }, false],
  [{ key: "load", operator: "Lt", value: "9223372036854775807" }, true],
  // Leading zeros, a plus sign and int64 overflow make a number invalid.
  [{ key: "load", operator: "Gt", value: "0900" }, false],
  [{ key: "load", operator: "Gt", value: "+900" }, false],
  [{ key: "load", operator: "Lt", value: "9223372036854775808" }, false],
];

test.each(cases)("whether %j tolerates load=950:NoExecute", (toleration, expected) => {
  expect(tolerates(toleration, taint)).toBe(expected);
});

test("a taint either excludes a node or lowers its score", () => {
  const soft: coreV1.Taint = { key: "old", effect: "PreferNoSchedule" };
  expect(findUntoleratedTaint([soft, taint], [])).toBe(taint);
  expect(
    findUntoleratedTaint([soft, taint], [{ key: "load", operator: "Exists" }]),
  ).toBeUndefined();
  expect(countIntolerablePreferNoSchedule([soft, taint], [])).toBe(1);
  expect(
    countIntolerablePreferNoSchedule(
      [soft, taint],
      [{ key: "old", operator: "Exists", effect: "NoExecute" }],
    ),
  ).toBe(1);
  expect(
    countIntolerablePreferNoSchedule([soft, taint], [{ key: "old", operator: "Exists" }]),
  ).toBe(0);
});
