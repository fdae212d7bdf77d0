import { afterEach, expect, test } from "bun:test";
import { deepFreeze } from "./equal.ts";
import { gatesOf } from "./features/gates.ts";
import {
  forgetUnusedParts,
  hasKnownMember,
  inSlice,
  isKnownPart,
  knownBytes,
  learnParts,
  leaveSlice,
  MAX_ENCODED_BYTES,
  MAX_KNOWN_BYTES,
  MIN_PART_BYTES,
  PartEncodings,
  PartMemo,
  SliceEnd,
  setMinPartBytes,
  skipsUnchangedParts,
  spendOn,
} from "./known-parts.ts";
import { Errors } from "./validation/errors.ts";
import { validatePodSpec } from "./validation/pod.ts";

afterEach(() => setMinPartBytes(MIN_PART_BYTES));

const LARGE = Number.POSITIVE_INFINITY;
const largePart = (): object => ({ text: "x".repeat(MIN_PART_BYTES) });
const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i);

function learned<T extends object>(spec: T): T {
  learnParts({ spec }, LARGE);
  return spec;
}

test("only the large parts of large objects are known, and never the metadata itself", () => {
  const object = {
    metadata: { annotations: largePart() },
    spec: { small: {}, large: largePart() },
  };
  learnParts(object, 16 * MIN_PART_BYTES - 1);
  expect(hasKnownMember(object)).toBe(false);
  learnParts(object, 16 * MIN_PART_BYTES);
  const { metadata, spec } = object;
  expect([metadata.annotations, spec, spec.large].map(isKnownPart)).toEqual([true, true, true]);
  expect([object, metadata, spec.small].map(isKnownPart)).toEqual([false, false, false]);
});

test("a part that one slice cannot process is divided, or else is not known", () => {
  const divisible = learned(numbers(2000).map((n) => ({ a: n, b: n })));
  expect([divisible, divisible[0]].map(isKnownPart)).toEqual([true, true]);
  const flat = learned({ flat: numbers(5001), other: largePart() });
  expect([flat, flat.flat, flat.other].map(isKnownPart)).toEqual([false, false, true]);
  expect(isKnownPart(learned({ text: "x".repeat(2 ** 21) }))).toBe(false);
  const deep = learned(numbers(70).reduce<object>((inner) => ({ inner }), largePart()));
  expect(isKnownPart(deep)).toBe(false);
});

test.each([
  ["5000 values", numbers(5000), true],
  ["5000 lists", numbers(5000).map((n) => [n]), true],
  ["5001 lists", numbers(5001).map((n) => [n]), false],
  ["many lists and a number", [0, ...numbers(3000).map((n) => [n])], true],
  ["many lists and a very long one", [numbers(5001), ...numbers(3000).map((n) => [n])], false],
  ["a few long lists", numbers(3).map(() => numbers(5001)), false],
])("whether a list of %s is a part", (_, list, expected) => {
  expect(isKnownPart(learned(list))).toBe(expected);
});

test("a value has a known member if any one is known", () => {
  const part = learned(largePart());
  expect([[1, part], { a: 1, part }].map(hasKnownMember)).toEqual([true, true]);
  expect([[1, {}], { a: {} }, "text", null].some(hasKnownMember)).toBe(false);
});

test("nothing is known while skipping is off", () => {
  expect(skipsUnchangedParts()).toBe(true);
  setMinPartBytes(Number.POSITIVE_INFINITY);
  expect(skipsUnchangedParts()).toBe(false);
  expect(isKnownPart(learned(numbers(3000).map((n) => [n]))[0])).toBe(false);
});

test("a part keeps its last 32 results, and they count towards the limit", () => {
  const [part, memo] = [learned(largePart()), new PartMemo()];
  const before = knownBytes();
  for (const schema of numbers(33)) memo.set(part, schema, true);
  expect([memo.get(part, 0), memo.get(part, 1)]).toEqual([undefined, true]);
  expect(knownBytes()).toBeGreaterThan(before);
});

test("one object cannot exceed the limit", () => {
  setMinPartBytes(0);
  learned(numbers(70).map(() => numbers(1000).map(() => ({}))));
  expect(knownBytes()).toBe(MAX_KNOWN_BYTES);
});

test("a result holds only for its part, its function and what it ran under", () => {
  const part = learned(largePart());
  const memo = new PartMemo<string>();
  const schema = {};
  memo.set(part, schema, "fits");
  expect(memo.get(part, schema)).toBe("fits");
  expect(memo.get(part, {})).toBeUndefined();
  expect(memo.get(learned(largePart()), schema)).toBeUndefined();
  expect(new PartMemo().get(part, schema)).toBeUndefined();
  const unknown = largePart();
  memo.set(unknown, schema, "fits");
  expect(memo.get(unknown, schema)).toBeUndefined();
});

test("a pod spec that passed under one set of gates is validated again under another", () => {
  const container = {
    name: "web",
    image: "web",
    args: ["x".repeat(MIN_PART_BYTES)],
    securityContext: { privileged: true },
  };
  const spec = learned(deepFreeze({ containers: [container] }));
  const fields = [true, false, false].map((allowPrivileged) => {
    const errors = new Errors(gatesOf({ kubernetesVersion: "1.37", allowPrivileged }));
    validatePodSpec(spec, "spec", errors);
    return errors.list.map(({ field }) => field);
  });
  const refused = ["spec.containers[0].securityContext.privileged"];
  expect(fields).toEqual([[], refused, refused]);
});

test("a slice ends after about 5000 values, and keeps its results", () => {
  const lists = learned(numbers(3).map(() => numbers(2000)));
  const memo = new PartMemo();
  const checkAll = (): string => {
    for (const list of lists) if (!memo.get(list)) memo.set(list, undefined, true);
    return "done";
  };
  expect(() => inSlice(checkAll)).toThrow(expect.objectContaining({ canResume: true }));
  expect(inSlice(checkAll)).toBe("done");
  expect(() => inSlice(leaveSlice)).toThrow(expect.objectContaining({ canResume: false }));
  expect(leaveSlice).not.toThrow(SliceEnd);
});

test("work that no memo keeps leaves the slice if it is on many parts", () => {
  const lists = learned(numbers(3).map(() => numbers(2000)));
  const spending = (values: unknown[]) => () => inSlice(() => values.forEach(spendOn));
  expect(() => spendOn(lists)).not.toThrow();
  expect(spending(lists.slice(1))).not.toThrow();
  for (const values of [lists, [lists]])
    expect(spending(values)).toThrow(expect.objectContaining({ canResume: false }));
});

test("encodings are forgotten at their limit, and the other results stay", () => {
  const [first, second] = [learned(largePart()), learned(largePart())];
  const [texts, checks] = [new PartEncodings<string>(), new PartMemo()];
  checks.set(first, undefined, true);
  texts.set(first, undefined, "first", MAX_ENCODED_BYTES / 2);
  expect(texts.get(first)).toBe("first");
  texts.set(second, undefined, "second", MAX_ENCODED_BYTES / 2);
  expect([texts.get(first), texts.get(second), checks.get(first)]).toEqual([
    undefined,
    "second",
    true,
  ]);
});

test("parts are forgotten at their limit, and when nothing writes large objects", () => {
  setMinPartBytes(0);
  const first = learned({});
  for (let i = 0; i < 100 && isKnownPart(first); i++) learned(numbers(1000).map(() => ({})));
  expect(isKnownPart(first)).toBe(false);
  expect(knownBytes()).toBeLessThan(MAX_KNOWN_BYTES);

  const last = learned({});
  forgetUnusedParts();
  expect(isKnownPart(last)).toBe(true);
  forgetUnusedParts();
  expect(knownBytes()).toBe(0);
});
