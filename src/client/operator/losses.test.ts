import { expect, test } from "bun:test";
import type { Version } from "../custom-resource.ts";
import { type Loss, lossesOf, savedLosses, setValueAt, valueAt, withLosses } from "./losses.ts";

const KEY = "operator.kubun.dev/v2";
const v2: Version = { name: "v2", apiVersion: "a/v2", schema: {}, served: true, storage: true };

test.each<[string, unknown, unknown, Loss[]]>([
  ["nothing", { a: [1] }, { a: [1] }, []],
  ["a dropped field", { a: { b: 1 } }, {}, [{ path: ["a"], value: { b: 1 }, isDropped: true }]],
  [
    "a changed field",
    { a: { b: 1, c: 1 } },
    { a: { b: 2, c: 1 } },
    [{ path: ["a", "b"], value: 1 }],
  ],
  ["an added field", {}, { a: { b: 1 } }, [{ path: ["a"] }]],
  ["a whole list", { a: [1, 2] }, { a: [1] }, [{ path: ["a"], value: [1, 2] }]],
  ["an object that became a scalar", { a: { b: 1 } }, { a: 1 }, [{ path: ["a"], value: { b: 1 } }]],
  [
    "a field that objects inherit",
    { constructor: 1 },
    {},
    [{ path: ["constructor"], value: 1, isDropped: true }],
  ],
  [
    "fields in the order of their names",
    { b: 1, a: 1 },
    { a: 2, b: 2 },
    [
      { path: ["a"], value: 1 },
      { path: ["b"], value: 1 },
    ],
  ],
])("the losses of a round trip have %s", (_, value, became, losses) => {
  expect(lossesOf(value, became)).toEqual(losses);
});

test.each<[string, object, string[], unknown, object]>([
  ["creates the parents", {}, ["a", "b"], 1, { a: { b: 1 } }],
  ["keeps the siblings", { a: { c: 2 } }, ["a", "b"], 1, { a: { b: 1, c: 2 } }],
  ["removes a field", { a: { b: 1 } }, ["a", "b"], undefined, { a: {} }],
  ["creates no parent for a removal", {}, ["a", "b"], undefined, {}],
  ["leaves a scalar in its way", { a: 1 }, ["a", "b"], 2, { a: 1 }],
  ["leaves a list in its way", { a: [1] }, ["a", "0"], 2, { a: [1] }],
  ["does nothing without a path", {}, [], 1, {}],
])("restoring a value %s", (_, root, path, value, result) => {
  setValueAt(root, path, value);
  expect(root).toStrictEqual(result);
});

test("a path leads through the own fields only", () => {
  for (const path of [["toString"], ["text", "length"], ["absent", "a"]])
    expect(valueAt({ list: [1], text: "a" }, path)).toBeUndefined();
});

test("a conversion replaces the annotations of its two versions, and keeps those that begin alike", () => {
  const keys = [KEY, `${KEY}.x`, `${KEY}beta1`, `${KEY}0.x`, "example.com/v2"];
  const before = Object.fromEntries(keys.map((key) => [key, ""]));
  expect(Object.keys(withLosses(before, [], v2, v2)!)).toEqual(keys.slice(2));
});

test("a loss is read exactly", () => {
  const text = '[{"isDropped":true,"path":["spec","a"],"value":1152921504606846977}]';
  expect(savedLosses({ [KEY]: text }, v2)).toEqual([
    { path: ["spec", "a"], value: 2n ** 60n + 1n, isDropped: true },
  ]);
});

const pathOfDepth = (depth: number): string[] => Array(depth).fill("spec");

test.each([
  ["no list", {}],
  ["a loss without a path", [{ path: ["spec"] }, {}]],
  ["a path that is no list", [{ path: { 0: "spec", length: 1 } }]],
  ["an empty path", [{ path: [] }]],
  ["a number in a path", [{ path: ["spec", 0] }]],
  ["a path of 101 fields", [{ path: pathOfDepth(101) }]],
])("an annotation with %s is damaged", (_, value) => {
  expect(() => savedLosses({ [KEY]: JSON.stringify(value) }, v2)).toThrow(`${KEY} is damaged`);
});

test("the annotations of 0.10.0 are read last, and the empty ones of 0.11.0 are ignored", () => {
  const loss = { path: pathOfDepth(100), value: 1 };
  const annotations = {
    [`${KEY}.a`]: JSON.stringify(loss),
    [`${KEY}.b`]: "",
    [`${KEY}.witnesses`]: `${KEY}.b`,
    [`${KEY}beta1.a`]: '{"path":["spec"]}',
    [KEY]: '[{"path":["status"]}]',
  };
  expect(savedLosses(annotations, v2)).toEqual([{ path: ["status"] }, loss]);
});
