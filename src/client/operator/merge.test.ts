// How an edit in one version is combined with the values that this version could not see.
import { expect, test } from "bun:test";
import type { Loss } from "./losses.ts";
import { matchItems } from "./match-items.ts";
import { type Choice, merge } from "./merge.ts";
import { HiddenPartError, type Judge, restored } from "./restore.ts";

test.each([
  [
    ["a", "b", "c"],
    ["c", "a"],
    [1, undefined, 0],
  ],
  [
    ["a", "b", "c"],
    ["a", "x", "c"],
    [0, 1, 2],
  ],
  [
    ["a", "b"],
    ["b", "x"],
    [undefined, 0],
  ],
  [
    ["a", "a"],
    ["a", "b", "a"],
    [0, 2],
  ],
  [
    [{ port: 1 }, { port: 1 }],
    [
      { port: 2, x: 1 },
      { port: 1, x: 2 },
      { port: 1, x: 3 },
    ],
    [1, 2],
  ],
  [
    [
      { id: 1, n: 0 },
      { id: 2, n: 0 },
    ],
    [
      { id: 2, n: 5 },
      { id: 1, n: 6 },
    ],
    [1, 0],
  ],
])("the items of %j are found in %j", (first, second, indexes) => {
  expect(matchItems(first, second)).toEqual(indexes);
});

test.each<[string, unknown[], unknown[], (number | undefined)[]]>([
  [
    "inner lists in any order",
    [{ t: ["a", "b"] }, { t: ["c", "d"] }],
    [{ t: ["d", "c"] }, { t: ["b", "a"] }],
    [1, 0],
  ],
  ["the names of their fields", [{ a: 1 }, { b: 1 }], [{ b: 1 }, { a: 1 }], [1, 0]],
  [
    "the names of their fields' parents",
    [{ a: { x: 1 } }, { b: { x: 1 } }],
    [{ b: { x: 1 } }, { a: { x: 1 } }],
    [1, 0],
  ],
  ["the types of their values", [1, "1"], ["1", 1], [1, 0]],
  [
    "all visible values, if none is unique",
    [
      { a: 1, b: 1 },
      { a: 1, b: 2 },
      { a: 2, b: 1 },
      { a: 2, b: 2 },
    ],
    [
      { b: 2, a: 2, h: 1 },
      { a: 2, b: 1, h: 1 },
      { a: 1, b: 2 },
      { a: 1, b: 1 },
    ],
    [3, 2, 1, 0],
  ],
  [
    "the most unique values",
    [{ a: 1, b: 1, c: 1 }],
    [
      { a: 1, b: 2, c: 2 },
      { a: 2, b: 1, c: 1 },
    ],
    [1],
  ],
  [
    "a value that one of them repeats",
    [{ t: ["a", "a"], v: 1 }],
    [
      { t: ["b"], v: 2 },
      { t: ["a", "a"], v: 3 },
    ],
    [1],
  ],
  [
    "position, if the first list repeats a value",
    [
      { k: 1, v: 1 },
      { k: 1, v: 2 },
    ],
    [
      { k: 1, v: 8 },
      { k: 2, v: 9 },
    ],
    [0, 1],
  ],
  [
    "position, if the second list repeats a value",
    [{ k: 1, v: 1 }],
    [
      { k: 2, v: 7 },
      { k: 1, v: 8 },
      { k: 1, v: 9 },
    ],
    [0],
  ],
  ["the item that they follow", ["a", "b"], ["n", "a", "x"], [1, 2]],
  ["position only within the second list", ["a", "b"], ["x"], [0, undefined]],
  ["position only behind a known item", ["a", "b", "c"], ["c", "x"], [undefined, undefined, 0]],
])("items are recognized by %s", (_, first, second, indexes) => {
  expect(matchItems(first, second)).toStrictEqual(indexes);
});

const none = undefined;

/** The value after a round trip, the kept one, and the edited one. */
type Sides = [base: unknown, kept: unknown, edited: unknown];

function mergedWith(takesKept: boolean, sides: Sides): { result: unknown; choices: Choice[] } {
  const choices: Choice[] = [];
  const result = merge(...sides, (choice) => {
    choices.push(choice);
    return takesKept;
  });
  return { result, choices };
}

test.each<[string, Sides, unknown]>([
  ["a value that the edit has left returns", [1, 2, 1], 2],
  ["an edit to the kept value stands", [1, 2, 2], 2],
  ["an edit of a visible value wins", [1, 1, 3], 3],
  ["a removed value stays removed", ["a", "kept", none], none],
  [
    "hidden and new fields are combined",
    [{ a: 1 }, { a: 1, h: 1 }, { a: 2, n: 1 }],
    { a: 2, h: 1, n: 1 },
  ],
  [
    "a removed field stays removed",
    [{ a: 1, b: 1 }, { a: 1, b: 1, h: 1 }, { a: 1 }],
    { a: 1, h: 1 },
  ],
  ["a new object gets the hidden fields", [none, { h: 1 }, { n: 1 }], { h: 1, n: 1 }],
  ["a removed object without hidden fields stays removed", [{ a: 1 }, { a: 2 }, none], none],
  ["a new item follows the hidden ones", [["a"], ["a", "h"], ["a", "n"]], ["a", "h", "n"]],
  ["a new list gets the hidden items", [none, ["h"], ["n"]], ["h", "n"]],
  ["hidden items outlast their list", [["a"], ["a", "h"], none], ["h"]],
  ["hidden items outlast their neighbor", [["a", "b"], ["a", "b", "h"], ["a"]], ["a", "h"]],
  ["an emptied list stays empty", [[{ a: 1 }], [{ a: 1, h: 1 }], []], []],
  ["a removed list stays removed", [[{ a: 1 }], [{ a: 1, h: 1 }], none], none],
  [
    "an item that the round trip adds is left out",
    [["a", "x"], ["a"], ["a", "x", "n"]],
    ["a", "n"],
  ],
  ["such an item stays once it is edited", [["a", "x"], ["a"], ["a", "y"]], ["a", "y"]],
  ["such an item can be removed", [["a", "x"], ["a"], ["b"]], ["b"]],
  [
    "an item keeps its hidden fields when those before it go",
    [[{ id: 1 }, { id: 2 }], ["h", { id: 1, h: 1 }, { id: 2, h: 2 }], [{ id: 2, n: 1 }]],
    ["h", { id: 2, h: 2, n: 1 }],
  ],
])("%s", (_, sides, result) => {
  expect(mergedWith(true, sides)).toStrictEqual({ result, choices: [] });
});

test.each<[string, Choice, Sides, unknown, unknown]>([
  ["a value that both have changed", "conflict", [1, 2, 3], 3, 2],
  ["a list that became a scalar", "conflict", [[1], [1, 2], "x"], "x", [1, 2]],
  ["a scalar that became a list", "conflict", [[1], "k", [2]], [2], "k"],
  ["a list that was seen as a scalar", "conflict", ["x", [1], [2]], [2], [1]],
  ["an object that became a scalar", "conflict", [1, { a: 1 }, 2], 2, { a: 1 }],
  ["a scalar that became an object", "conflict", [1, 2, { a: 1 }], { a: 1 }, 2],
  [
    "a move",
    "conflict",
    [
      ["a", "b"],
      ["a", "h", "b"],
      ["b", "a"],
    ],
    ["b", "a", "h"],
    ["a", "h", "b"],
  ],
  ["an insertion", "conflict", [["a"], ["h", "a"], ["n", "a"]], ["h", "n", "a"], ["h", "a", "n"]],
  [
    "an order that the round trip loses",
    "conflict",
    [
      ["a", "b"],
      ["b", "a"],
      ["a", "b", "n"],
    ],
    ["a", "b", "n"],
    ["b", "a", "n"],
  ],
  [
    "a hidden field of a removed object",
    "orphan",
    [{ a: 1 }, { a: 1, h: 1 }, none],
    none,
    { h: 1 },
  ],
])("the conversion decides about %s, as a %s", (_, choice, sides, ifEdited, ifKept) => {
  expect(mergedWith(false, sides)).toStrictEqual({ result: ifEdited, choices: [choice] });
  expect(mergedWith(true, sides)).toStrictEqual({ result: ifKept, choices: [choice] });
});

type Spec = Record<string, unknown>;

interface Version {
  /** The spec after a round trip. By default, that is the edited one. */
  base?: Spec;
  shows?(spec: Spec): boolean;
  refuses?(spec: Spec): boolean;
}

const judgeOf = (base: Spec, { shows = () => true, refuses }: Version): Judge => ({
  roundTrip: () => ({ spec: base }),
  showsEdit: ({ spec }) => shows(spec as Spec),
  problemOf: ({ spec }) => (refuses?.(spec as Spec) ? "invalid" : undefined),
});

const restoredSpec = (spec: Spec, losses: Loss[], version: Version = {}): unknown =>
  restored({ spec }, losses, judgeOf(version.base ?? spec, version)).spec;

const lossOf = (path: string, value: unknown, rest: Partial<Loss> = {}): Loss => ({
  path: ["spec", ...path.split(".")],
  value,
  ...rest,
});
const dropped = { isDropped: true };

test("a kept status returns only to an object that has a status, and the edit is not changed", () => {
  const losses = [lossOf("a", 1), { path: ["status", "url"], value: "u", ...dropped }];
  const edited = { spec: {}, status: {} };
  expect(restored(edited, losses, judgeOf({}, {}))).toEqual({
    spec: { a: 1 },
    status: { url: "u" },
  });
  expect(edited).toEqual({ spec: {}, status: {} });
  expect(restored({ spec: {} }, losses, judgeOf({}, {}))).toEqual({ spec: { a: 1 } });
  expect(restored({ spec: {} }, losses.slice(1), judgeOf({}, { shows: () => false }))).toEqual({
    spec: {},
  });
});

const hasTls = (spec: Spec): boolean => "tls" in spec;

test.each<[string, Loss, Version, Spec]>([
  ["a hidden field returns", lossOf("tls.v", 1, dropped), {}, { tls: { v: 1 } }],
  ["one that would show goes", lossOf("tls.v", 1, dropped), { shows: (spec) => !hasTls(spec) }, {}],
  ["one that is invalid goes", lossOf("tls.v", 1, dropped), { refuses: hasTls }, {}],
  ["a visible field goes", lossOf("tls.v", 1), {}, {}],
  ["the items of a list return", lossOf("tls.v", [1]), {}, { tls: { v: [1] } }],
  [
    "a field whose parent was hidden too returns",
    lossOf("tls.v", 1, { parents: 1 }),
    {},
    { tls: { v: 1 } },
  ],
  ["one whose visible grandparent is gone goes", lossOf("tls.a.v", 1, { parents: 1 }), {}, {}],
])("without its parent, %s", (_, loss, version, spec) => {
  expect(restoredSpec({}, [loss], version)).toEqual(spec);
});

const orphansOf = (count: number): Loss[] =>
  Array.from({ length: count }, (_, i) => lossOf(`p${i}.v`, i, dropped));

test.each([0, 21, 63])(
  "of 64 hidden fields without a parent, only the invalid one at %d goes",
  (at) => {
    const spec = restoredSpec({}, orphansOf(64), { refuses: (each) => `p${at}` in each });
    const others = Array.from({ length: 64 }, (_, i) => `p${i}`).toSpliced(at, 1);
    expect(Object.keys(spec as Spec)).toEqual(others);
  },
);

test.each([
  [1, 2],
  [400, 128],
])("%d hidden fields that cannot return cost at most %d conversions", (count, limit) => {
  let conversions = 0;
  const shows = (spec: Spec): boolean => {
    conversions++;
    return Object.keys(spec).length === 0;
  };
  expect(restoredSpec({}, orphansOf(count), { shows })).toEqual({});
  expect(conversions).toBeLessThanOrEqual(limit);
});

const both = [lossOf("a", 2), lossOf("b", 2)];

test.each<[string, Version, Spec]>([
  ["all return if the edit still shows", { base: { a: 2, b: 2 } }, { a: 2, b: 2 }],
  [
    "those return with which the edit shows",
    { base: { a: 1, b: 1 }, shows: ({ b }) => b === 3 },
    { a: 2, b: 3 },
  ],
  [
    "those return that the edit needs",
    { base: { a: 1, b: 1 }, shows: ({ a, b }) => a === 2 && b === 3 },
    { a: 2, b: 3 },
  ],
  [
    "none returns if each would hide the edit",
    { base: { a: 1, b: 1 }, shows: ({ a, b }) => a === 3 && b === 3 },
    { a: 3, b: 3 },
  ],
  [
    "the edit replaces one that is invalid now",
    { base: { a: 2, b: 3 }, refuses: ({ a }) => a === 2 },
    { a: 3, b: 2 },
  ],
])("of the kept values, %s", (_, version, spec) => {
  expect(restoredSpec({ a: 3, b: 3 }, both, version)).toEqual(spec);
});

test("a hidden field without a parent does not take the answer of a conflict", () => {
  const losses = [lossOf("tls.v", 1, dropped), lossOf("a", 2)];
  expect(restoredSpec({ a: 3 }, losses, { base: { a: 1 }, refuses: hasTls })).toEqual({ a: 2 });
  const version: Version = { base: { a: 1 }, shows: ({ a }) => a === 3 };
  expect(restoredSpec({ a: 3 }, losses, version)).toEqual({ a: 3, tls: { v: 1 } });
});

test.each<[Version, RegExp]>([
  [{ refuses: ({ a }) => a === 2 }, /do not fit: invalid$/],
  [{ base: { a: 3, b: 1 }, shows: () => false }, /hidden part of spec\.b$/],
  [{ shows: () => false }, /hidden part of spec\.a, spec\.b$/],
])(
  "an edit that leaves no place for a hidden value is refused, and says where (%#)",
  (version, message) => {
    const restore = () =>
      restoredSpec({ a: 3, b: 3 }, [...both, lossOf("tls.v", 1, dropped)], version);
    expect(restore).toThrow(HiddenPartError);
    expect(restore).toThrow(message);
  },
);
