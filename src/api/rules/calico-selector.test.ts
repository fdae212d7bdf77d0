import { expect, test } from "bun:test";
import { format, indexKeysOf, type Labels, labelIndexKey, matches } from "./calico-selector.ts";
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
    ["in == 'yes'", true],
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
