import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  everything,
  fieldRequirements,
  formatLabelSelector,
  labelRequirements,
  labelSelectorAsSelector,
  parseFieldSelector,
  parseLabelSelector,
  selectorFromSet,
} from "./selectors.ts";

test("label selectors match as upstream's do", () => {
  const labels = { app: "web", tier: "front", n: "5", empty: "" };
  const cases: [string, boolean][] = [
    ["", true],
    ["app=web", true],
    ["app==web,tier!=back", true],
    ["app!=web", false],
    ["missing!=x", true],
    ["app in (web, api)", true],
    ["app notin (web)", false],
    ["missing notin (web)", true],
    ["app", true],
    ["!app", false],
    ["!missing", true],
    ["!empty", false],
    ["empty", true],
    ["n>4,n<6", true],
    ["n > 5", false],
    ["n < 5", false],
    ["n>6", false],
    ["n<4", false],
    ["app>1", false],
    ["missing<9", false],
    ["app in (api)", false],
    ["app notin (api)", true],
    ["missing=", false],
    ["missing in ()", false],
    ["empty in ()", true],
    ["empty in (a)", false],
    ["empty in (a,b)", false],
    ["empty in (a,)", true],
    ["empty in (,a)", true],
    ["empty in (a,,b)", true],
    ["empty=,app", true],
    ["app,missing", false],
    ["empty=", true],
    ["app=", false],
    ["in in (in)", false],
    ["toString", false],
  ];
  for (const [text, want] of cases)
    expect(`${text}: ${parseLabelSelector(text).matches(labels)}`).toBe(`${text}: ${want}`);
});

test("label selectors print in canonical form", () => {
  expect(parseLabelSelector("b notin (z,y), a=1,!c , d").toString()).toBe("a=1,b notin (y,z),!c,d");
  expect(parseLabelSelector("n>1,b in (x,x),n<9,a!=1,n==2").toString()).toBe(
    "a!=1,b in (x),n>1,n<9,n==2",
  );
});

test("an invalid label selector is rejected with upstream's message", () => {
  const cases: [string, string][] = [
    ["a=b,", "found '', expected: identifier after ','"],
    [",a", "found ',', expected: !, identifier, or 'end of string'"],
    ["a b", "unable to parse requirement: found 'b', expected: in, notin, =, ==, !=, gt, lt"],
    ["a in b", "unable to parse requirement: found 'b' expected: '('"],
    ["a in (b c)", "unable to parse requirement: found 'c', expected: ',' or ')'"],
    ["a=b=c", "found '=', expected: ',' or 'end of string'"],
    [
      "-a=b",
      'unable to parse requirement: key: Invalid value: "-a": name part must consist of alphanumeric characters',
    ],
    [
      "a=b_",
      'unable to parse requirement: values[0][a]: Invalid value: "b_": a valid label must be an empty string',
    ],
    ["!", "found '', expected: identifier"],
    ["!=a", "found '!=', expected: !, identifier, or 'end of string'"],
    ["!(", "found '(', expected: identifier"],
    ["!a=b", "found '=', expected: ',' or 'end of string'"],
    ["a,=", "found '=', expected: identifier after ','"],
    ["a=(", "found '(', expected: identifier"],
    ["a constructor b", "found 'constructor', expected: in, notin"],
    ["a in (b,=)", "found '=', expected: ',', or identifier"],
    ["a in (b,", "found '', expected: ',', or identifier"],
    ["a in (b,c_)", 'values[1][a]: Invalid value: "c_"'],
    ["a<b", "for 'Gt', 'Lt' operators, the value must be an integer"],
    ["a>b", "for 'Gt', 'Lt' operators, the value must be an integer"],
  ];
  for (const [text, error] of cases) expect(() => parseLabelSelector(text)).toThrow(error);
});

test("a LabelSelector object selects nothing when absent and everything when empty", () => {
  expect(labelSelectorAsSelector(undefined).matches({})).toBe(false);
  expect(labelSelectorAsSelector({})).toBe(everything);
  const s = labelSelectorAsSelector({
    matchLabels: { a: "b" },
    matchExpressions: [{ key: "c", operator: "NotIn", values: ["d"] }],
  });
  expect(s.matches({ a: "b" })).toBe(true);
  expect(s.matches({ a: "b", c: "d" })).toBe(false);
  expect(() =>
    labelSelectorAsSelector({ matchExpressions: [{ key: "a", operator: "Is" as "In" }] }),
  ).toThrow('"Is" is not a valid label selector operator');
  expect(formatLabelSelector({ matchLabels: { b: "1", a: "2" } })).toBe("a=2,b=1");
});

test("field selectors match, escape and print", () => {
  const s = parseFieldSelector("spec.nodeName=n1,status.phase!=Running,metadata.name==a\\,b");
  expect(s.requiresExact("spec.nodeName")).toBe("n1");
  expect(s.requiresExact("metadata.name")).toBe("a,b");
  expect(s.toString()).toBe("metadata.name=a\\,b,spec.nodeName=n1,status.phase!=Running");
  expect(s.matches((f) => ({ "spec.nodeName": "n1", "metadata.name": "a,b" })[f] ?? "")).toBe(true);
  expect(() => parseFieldSelector("abc")).toThrow(
    "invalid selector: 'abc'; can't understand 'abc'",
  );
});

test("any field value survives printing and parsing", async () => {
  await fc.assert(
    fc.property(fc.string(), (value) => {
      const text = parseFieldSelector("").toString() + `a=${value.replace(/[\\,=]/g, "\\$&")}`;
      expect(parseFieldSelector(text).requirements).toEqual([{ field: "a", operator: "=", value }]);
    }),
  );
});

test("a set of many values matches as a short one does", () => {
  const set = (prefix: string): string => Array.from({ length: 40 }, (_, i) => prefix + i).join();
  const selector = parseLabelSelector(`a in (${set("x")}),b notin (${set("y")})`);
  expect(selector.matches({ a: "x39", b: "x0" })).toBe(true);
  expect(selector.matches({ a: "x40" })).toBe(false);
  expect(selector.matches({ a: "x0", b: "y39" })).toBe(false);
});

test("an object without labels matches only requirements for absence", () => {
  expect(parseLabelSelector("!a,b!=c").matches(undefined)).toBe(true);
  expect(parseLabelSelector("a").matches(undefined)).toBe(false);
});

test.each([
  ["a=x", "x"],
  ["a==x", "x"],
  ["a in (x)", "x"],
  ["a,a=x", "x"],
  ["a in (x,y)", undefined],
  ["a!=x", undefined],
  ["a notin (x)", undefined],
  ["a>1", undefined],
  ["b=x", undefined],
])("the one value of the label a that %s allows is %p", (text, value) => {
  expect(parseLabelSelector(text).requiresExact("a")).toBe(value as string);
});

test("a set of labels selects the objects that have all of them", () => {
  const selector = selectorFromSet({ b: "2", a: "1" });
  expect(selector.toString()).toBe("a=1,b=2");
  expect(selector.matches({ a: "1", b: "2", c: "3" })).toBe(true);
  expect(selector.matches({ a: "1" })).toBe(false);
  expect(selectorFromSet(undefined).isEverything).toBe(true);
});

test("a null LabelSelector selects nothing, and prints as an empty one does", () => {
  expect(labelSelectorAsSelector(null).isEverything).toBe(false);
  expect([null, {}].map(formatLabelSelector)).toEqual(["<none>", "<none>"]);
});

test.each([
  ["In", [], "values set can't be empty"],
  ["NotIn", undefined, "values set can't be empty"],
  ["Exists", ["x"], "values set must be empty"],
  ["DoesNotExist", ["x"], "values set must be empty"],
  ["constructor", ["x"], "is not a valid label selector operator"],
])("an expression with %s and the values %j is rejected", (operator, values, error) => {
  const matchExpressions = [{ key: "a", operator, values }];
  expect(() => labelSelectorAsSelector({ matchExpressions })).toThrow(error);
});

test.each([
  ["a=1", true],
  ["a=2", false],
  ["a!=1", false],
  ["a!=2", true],
  ["a=1,b=", true],
  ["a=1,b!=", false],
  [",", true],
])("the field selector %s matches an object whose only field is a=1: %p", (text, expected) => {
  expect(parseFieldSelector(text).matches((field) => (field === "a" ? "1" : ""))).toBe(expected);
});

test("a field selector is everything without terms, and != requires no value", () => {
  expect(["", "a!=1"].map((text) => parseFieldSelector(text).isEverything)).toEqual([true, false]);
  expect(parseFieldSelector("a!=1").requiresExact("a")).toBeUndefined();
});

test("a field's value may escape only a backslash, a comma and an equals sign", () => {
  expect(parseFieldSelector(String.raw`a=\\\,\=`).requiresExact("a")).toBe("\\,=");
  expect(() => parseFieldSelector(String.raw`a=\n`)).toThrow("invalid escape sequence: \\n");
  expect(() => parseFieldSelector("a=b=c")).toThrow("unescaped character in value");
});

test.each([
  ["label", parseLabelSelector],
  ["field", parseFieldSelector],
] as const)("a %s selector may have 1000 terms, and no more", (_, parse) => {
  const terms = (count: number): string => Array(count).fill("a=b").join();
  expect(parse(terms(1000)).requirements).toHaveLength(1000);
  expect(() => parse(terms(1001))).toThrow("at most 1000 terms, got 1001");
});

test("an authorizer sees the requirements of a valid selector, and none of an invalid one", () => {
  expect(fieldRequirements("a!=b")).toEqual([{ field: "a", operator: "!=", value: "b" }]);
  expect(labelRequirements("a!=b")).toEqual([{ key: "a", operator: "!=", values: ["b"] }]);
  for (const text of [undefined, "", "a=b,c=d=e"])
    expect([fieldRequirements(text), labelRequirements(text)]).toEqual([[], []]);
});
