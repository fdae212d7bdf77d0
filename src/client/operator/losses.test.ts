import { expect, test } from "bun:test";
import type { Version } from "../custom-resource.ts";
import {
  annotationsFor,
  isKeyOf,
  type Loss,
  lossesOf,
  savedLosses,
  setValueAt,
  sizeOf,
  valueAt,
  withoutDroppedDefaults,
} from "./losses.ts";

const KEY = "operator.kubun.dev/v2";
const UNLIMITED = Number.POSITIVE_INFINITY;
const mode = { type: "string", default: "standard" };
const v2: Version = {
  name: "v2",
  schema: {
    type: "object",
    properties: { spec: { type: "object", properties: { a: mode, b: mode } } },
  },
};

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

test("the size of annotations is that of their keys and values, in bytes", () => {
  expect(sizeOf({ ab: "€", c: "" })).toBe(6);
});

const losses: Loss[] = [
  { path: ["spec", "added"] },
  { path: ["spec", "net"], value: { a: 2n ** 60n + 1n, b: [1], c: null, d: "x" }, isDropped: true },
  { path: ["status", "on"], value: false },
];

test.each([undefined, 0, UNLIMITED])("losses are read back exactly, with the room %p", (room) => {
  expect(savedLosses(annotationsFor(losses, v2, room, false), v2)).toEqual(losses);
});

test("an annotation does not depend on the order of fields, or have a value for an added one", () => {
  const annotationOf = (value: unknown) =>
    annotationsFor([{ path: ["spec"], value }], v2, undefined, false);
  expect(annotationOf({ a: 1, b: 2 })).toEqual(annotationOf({ b: 2, a: 1 }));
  expect(annotationOf(undefined)).toEqual({ [KEY]: '[{"path":["spec"]}]' });
});

test.each([
  [undefined, false, false],
  [undefined, true, false],
  [UNLIMITED, false, false],
  [UNLIMITED, true, true],
])(
  "without losses, the room %p and lacking defaults %p need annotations: %p",
  (room, lacksDefaults, isNeeded) => {
    expect(KEY in annotationsFor([], v2, room, lacksDefaults)).toBe(isNeeded);
  },
);

test("each field has its own witness for as long as all fit", () => {
  const all = annotationsFor(losses, v2, UNLIMITED, false);
  expect(annotationsFor(losses, v2, sizeOf(all), false)).toEqual(all);
  expect(Object.keys(annotationsFor(losses, v2, sizeOf(all) - 1, false))).toHaveLength(3);
});

/** Server-side apply removes the annotations that the object lacks without its dropped fields. */
function afterApply(before: Loss[], after: Loss[]): Record<string, string> {
  const remaining = annotationsFor(after, v2, UNLIMITED, true);
  const all = Object.entries(annotationsFor(before, v2, UNLIMITED, false));
  return Object.fromEntries(all.filter(([key]) => key in remaining));
}

test("apply keeps a field, whether that is lost with its parent or alone", () => {
  const whole = [{ path: ["spec", "net"], value: { a: 1, b: 2 } }];
  const b = { path: ["spec", "net", "b"], value: 2 };
  expect(savedLosses(afterApply(whole, [b]), v2)).toEqual([
    { path: ["spec", "net"], value: { b: 2 } },
  ]);
  expect(savedLosses(afterApply([b], whole), v2)).toEqual([b]);
  expect(savedLosses(afterApply(whole, []), v2)).toEqual([]);
});

test("only the default of a hidden field that apply has dropped is left out", () => {
  const a = { path: ["spec", "a"], value: "fast" };
  const other = { path: ["spec", "other"], value: 1 };
  const contentAfter = (annotations: Record<string, string>, value = "standard") =>
    withoutDroppedDefaults({ spec: { a: value, b: "standard" } }, annotations, v2);
  expect(contentAfter(afterApply([a, other], [other]))).toEqual({ spec: { b: "standard" } });
  expect(contentAfter(afterApply([a], []), "slow")).toEqual({ spec: { a: "slow", b: "standard" } });
  for (const room of [undefined, 0, UNLIMITED])
    expect(contentAfter(annotationsFor([a], v2, room, false))).toEqual({
      spec: { a: "standard", b: "standard" },
    });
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
  expect(savedLosses(annotations, v2)).toEqual([loss, { path: ["status"] }]);
});
