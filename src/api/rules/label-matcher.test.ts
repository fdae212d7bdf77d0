import { expect, test } from "bun:test";
import type * as metaV1 from "../gen/meta/v1.ts";
import {
  labelMatcher,
  matchesLabels,
  requiredLabels,
  selectorOf,
  selectsAll,
} from "./label-matcher.ts";

const labels = { app: "web", tier: "front" };

test.each<[metaV1.LabelSelector | undefined, boolean]>([
  [undefined, false],
  [{}, true],
  [{ matchLabels: { app: "web" } }, true],
  [{ matchLabels: { app: "web", track: "canary" } }, false],
  [{ matchExpressions: [{ key: "tier", operator: "In", values: ["front", "back"] }] }, true],
  [{ matchExpressions: [{ key: "track", operator: "NotIn", values: ["canary"] }] }, true],
  [{ matchExpressions: [{ key: "track", operator: "Exists" }] }, false],
  // The API server would reject this selector.
  [{ matchExpressions: [{ key: "app", operator: "In", values: [] }] }, false],
])("whether %j selects a web front end", (selector, expected) => {
  expect(labelMatcher(selector)(labels)).toBe(expected);
});

test("a Service's selector has to match something, an empty LabelSelector selects all", () => {
  const wanted: (Record<string, string> | undefined)[] = [
    { app: "web" },
    { app: "db" },
    {},
    undefined,
  ];
  expect(wanted.map((w) => matchesLabels(w, labels))).toEqual([true, false, false, false]);
  const selectors: (metaV1.LabelSelector | undefined)[] = [
    {},
    { matchLabels: {} },
    { matchLabels: { app: "web" } },
    undefined,
  ];
  expect(selectors.map(selectsAll)).toEqual([true, true, false, false]);
});

test("a selector requires the labels for which it allows only one value", () => {
  const matchExpressions = [
    { key: "one", operator: "In", values: ["a"] },
    { key: "two", operator: "In", values: ["a", "b"] },
    { key: "not", operator: "NotIn", values: ["a"] },
  ];
  expect(requiredLabels({ matchLabels: { app: "web" }, matchExpressions })).toEqual([
    ["app", "web"],
    ["one", "a"],
  ]);
});

test("a selector is compiled once, however many objects it is asked about", () => {
  const selector = { matchLabels: { app: "web" } };
  expect(selectorOf(selector)).toBe(selectorOf(selector));
});

test("a value of the wrong shape is an error, and no selector that matches nothing", () => {
  expect(() => selectorOf({ matchExpressions: [null as never] })).toThrow(TypeError);
});
