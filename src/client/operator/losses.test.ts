import { expect, test } from "bun:test";
import type { Version } from "../custom-resource.ts";
import {
  annotationFor,
  isKeyOf,
  type Loss,
  lossesOf,
  savedLosses,
  setValueAt,
  valueAt,
} from "./losses.ts";

const KEY = "operator.kubun.dev/v2";
const v2: Version = { name: "v2", schema: {} };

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

test("a path leads through the own fields of objects only", () => {
  for (const path of [["toString"], ["list", "0"], ["text", "length"], ["absent", "a"]])
    expect(valueAt({ list: [1], text: "a" }, path)).toBeUndefined();
});

test("the keys of a version are not those of one whose name begins alike", () => {
  const keys = [KEY, `${KEY}.x`, `${KEY}beta1`, `${KEY}0.x`, "example.com/v2"];
  expect(keys.filter((key) => isKeyOf(key, v2))).toEqual([KEY, `${KEY}.x`]);
});

const losses: Loss[] = [
  { path: ["spec", "added"] },
  { path: ["spec", "net"], value: { a: 2n ** 60n + 1n, b: [1], c: null, d: "x" }, isDropped: true },
  { path: ["status", "on"], value: false },
];

test("losses are read back exactly", () => {
  expect(savedLosses(annotationFor(losses, v2), v2)).toEqual(losses);
  expect(annotationFor([], v2)).toEqual({});
});

test("an annotation does not depend on the order of fields, or have a value for an added one", () => {
  const annotationOf = (value: unknown) => annotationFor(lossesOf(value, 1, ["spec"]), v2);
  expect(annotationOf({ a: 1, b: 2 })).toEqual(annotationOf({ b: 2, a: 1 }));
  expect(annotationOf(undefined)).toEqual({ [KEY]: '[{"path":["spec"]}]' });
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

test("of the annotations for single fields, those that are damaged or foreign are ignored", () => {
  const loss = { path: pathOfDepth(100), value: 1 };
  const annotations = {
    [`${KEY}.a`]: JSON.stringify(loss),
    [`${KEY}.b`]: "{",
    [`${KEY}.c`]: '{"path":["metadata"]}',
    [`${KEY}beta1.a`]: '{"path":["spec"]}',
    [KEY]: '[{"path":["status"]}]',
  };
  expect(savedLosses(annotations, v2)).toEqual([{ path: ["status"] }, loss]);
});
