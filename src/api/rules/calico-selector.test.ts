import { expect, test } from "bun:test";
import {
  and,
  format,
  fromLabelSelector,
  indexKeysOf,
  type Labels,
  labelIndexKey,
  matches,
} from "./calico-selector.ts";
import { parseSelector, SelectorSyntaxError } from "./calico-selector-text.ts";

const labels: Labels = [
  { "pcns.team": "red" },
  { role: "db-1", env: "prod", in: "yes", "k8s.io/a-b": "it's" },
];

test("expressions select as Calico reads them", () => {
  const rows: [text: string, selects: boolean][] = [
    ["", true],
    ["all()", true],
    ["env == 'prod'", true],
    ['env == "prod"', true],
    ["env != 'prod'", false],
    ["missing != 'prod'", true],
    ["has(env)", true],
    ["!has(env)", false],
    ["! has( missing )", true],
    ["env in {'dev', 'prod'}", true],
    ["env in {'dev', 'prod',}", true],
    ["env in {}", false],
    ["env not in {'dev'}", true],
    ["missing not in {'dev'}", true],
    ["role contains 'b-'", true],
    ["role starts with 'db'", true],
    ["role ends with '-2'", false],
    ["missing contains ''", false],
    ["role contains 'x'", false],
    ["role starts with 'b-'", false],
    ["role ends with '-1'", true],
    ["role ends with 'db'", false],
    ["missing starts with ''", false],
    ["missing ends with ''", false],
    ["env == 'dev'", false],
    ["env != 'dev'", true],
    ["env == ''", false],
    ["env == '&&'", false],
    ["missing in {''}", false],
    ["has(constructor)", false],
    ["env == 'dev' || has(missing)", false],
    ["env == 'dev' || has(env)", true],
    ["in == 'yes'", true],
    ["has(env) && in in {'yes'}", true],
    ['k8s.io/a-b == "it\'s"', true],
    ["env == 'dev' || role == 'db-1' && has(env)", true],
    ["(env == 'dev' || role == 'db-1') && !has(env)", false],
    ["!(env == 'dev') && !!has(env)", true],
  ];
  for (const [text, selects] of rows) {
    const selector = parseSelector(text);
    expect([text, matches(selector, labels)]).toEqual([text, selects]);
    // Formatting is stable across a round trip.
    expect(format(parseSelector(format(selector)))).toBe(format(selector));
  }
  expect(matches(parseSelector("team == 'red'", { prefix: "pcns." }), labels)).toBe(true);
});

test("invalid expressions are rejected with the unexpected token", () => {
  const rows = [
    "env",
    "env ==",
    "env == prod",
    "env = 'prod'",
    "(env == 'a'",
    "env == 'a' 'b'",
    "env in 'a'",
    "has()",
    "&& has(a)",
    "global()",
    "a == 'b",
  ];
  for (const text of rows) expect(() => parseSelector(text), text).toThrow(SelectorSyntaxError);
  expect(() => parseSelector("env = 'prod'")).toThrow("unexpected characters");
  expect(() => parseSelector("env == 'a' b")).toThrow("unexpected b at the end of the selector");
});

test("a selector is indexed by its most selective label", () => {
  const anchors = (text: string) => indexKeysOf(parseSelector(text));
  expect(anchors("projectcalico.org/namespace == 'x' && app == 'web'")).toEqual([
    labelIndexKey("app", "web"),
  ]);
  expect(anchors("app in {'a', 'b'} || env == 'c'")).toEqual([
    labelIndexKey("app", "a"),
    labelIndexKey("app", "b"),
    labelIndexKey("env", "c"),
  ]);
  expect(anchors("has(app)")).toBeUndefined();
  expect(anchors("app == 'a' || has(b)")).toBeUndefined();
});

test.each([
  ["a in 'x'", "expected {, found x"],
  ["a in {'x' 'y'}", "expected }, found y"],
  ["a in {'x'", "expected }, found the end"],
  ["has(a) '&&' has(b)", "unexpected && at the end"],
  ["a 'in' {'x'}", "expected an operator after a, found in"],
  ["'a' == 'x'", "expected a label, found a"],
  ["a b", "expected an operator after a, found b"],
  ["all(a)", "all() takes no label"],
  ["has(a) = ", 'unexpected characters in selector: "="'],
])("%s is rejected: %s", (text, message) => {
  expect(() => parseSelector(text)).toThrow(message);
});

test("a syntax error does not affect the next expression", () => {
  expect(() => parseSelector("has(a) =")).toThrow(SelectorSyntaxError);
  expect(format(parseSelector("has(a)"))).toBe("has(a)");
  expect(format(parseSelector("has(b)"))).toBe("has(b)");
});

test.each([
  [" ", "all()"],
  ["a in {'x'}", "a == 'x'"],
  ["a notin {'x', 'x'}", "a != 'x'"],
  ["a in {'y','x'}", "a in {'x', 'y'}"],
  ["a not  in {'y','x'}", "a not in {'x', 'y'}"],
  ['a startswith "it\'s"', 'a starts with "it\'s"'],
  ['a == "x"', "a == 'x'"],
  ["!has(a)||has(b)", "(!(has(a)) || has(b))"],
  ["has(a) && all() && (has(b) && has(c))", "(has(a) && has(b) && has(c))"],
  ["all() && (has(a))", "has(a)"],
  ["all() && all()", "all()"],
])("the canonical form of %p is %s", (text, canonical) => {
  expect(format(parseSelector(text))).toBe(canonical);
});

test("a conjunction leaves out absent terms", () => {
  expect(format(and(undefined, parseSelector("has(a)")))).toBe("has(a)");
});

test("a namespace selector prefixes its labels, and defines all() and global()", () => {
  const options = {
    prefix: "pcns.",
    all: parseSelector("has(a)"),
    global: parseSelector("has(g)"),
  };
  expect(format(parseSelector("has(team) || all() || global()", options))).toBe(
    "(has(pcns.team) || has(a) || has(g))",
  );
});

test("of two layers with the same label, the first decides", () => {
  const layers: Labels = [{ env: "dev" }, { env: "prod" }];
  expect(matches(parseSelector("env == 'dev' && env != 'prod'"), layers)).toBe(true);
});

test.each([
  "has(a) && app == 'web'",
  "app == 'web' && has(a)",
  "env in {'a', 'b'} && app == 'web'",
  "app == 'web' && env in {'a', 'b'}",
  "app == 'web' && pcns.team == 'red'",
  "pcsa.team == 'red' && app == 'web'",
])("%s is indexed by the object's own label with the fewest values", (text) => {
  expect(indexKeysOf(parseSelector(text))).toEqual([labelIndexKey("app", "web")]);
});

test("a conjunction is indexed by an inherited label if it requires no other", () => {
  expect(indexKeysOf(parseSelector("has(a) && pcns.team == 'red'"))).toEqual([
    labelIndexKey("pcns.team", "red"),
  ]);
  expect(indexKeysOf(parseSelector("has(a) && b != 'x'"))).toBeUndefined();
});

test("a LabelSelector converts to an expression with the same meaning", () => {
  const matchExpressions = [
    { key: "b", operator: "In", values: ["x", "y"] },
    { key: "c", operator: "NotIn", values: ["x"] },
    { key: "d", operator: "Exists" },
    { key: "e", operator: "DoesNotExist" },
  ];
  expect(format(fromLabelSelector({ matchLabels: { a: "x" }, matchExpressions }, "p."))).toBe(
    "(p.a == 'x' && p.b in {'x', 'y'} && p.c != 'x' && has(p.d) && !(has(p.e)))",
  );
  expect(format(fromLabelSelector({}))).toBe("all()");
});

test("different labels have different index keys", () => {
  const keys = [labelIndexKey("a", "x"), labelIndexKey("a", "y"), labelIndexKey("b", "x")];
  expect(new Set(keys).size).toBe(3);
});
