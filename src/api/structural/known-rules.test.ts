// Which CEL rules run again on a known part.
import { afterEach, beforeEach, expect, test } from "bun:test";
import { gatesOf } from "../features/gates.ts";
import type { JSONSchemaProps } from "../gen/apiextensions/v1.ts";
import { inSlice, learnParts, MIN_PART_BYTES, setMinPartBytes } from "../known-parts.ts";
import type { Json } from "./fields.ts";
import { type CelRuleTree, checkRules, compileRules } from "./rules.ts";

beforeEach(() => setMinPartBytes(0));
afterEach(() => setMinPartBytes(MIN_PART_BYTES));

const gates = gatesOf({ kubernetesVersion: "1.37" });

function rulesFor(rule: string): CelRuleTree {
  const numbers: JSONSchemaProps = { type: "array", items: { type: "integer" } };
  const part: JSONSchemaProps = {
    type: "object",
    properties: { n: { type: "integer" }, numbers },
    "x-kubernetes-validations": [{ rule }],
  };
  const spec: JSONSchemaProps = { type: "object", additionalProperties: part };
  return compileRules({ type: "object", properties: { spec } }, true)!;
}

function objectWith(spec: object): Json {
  learnParts({ spec }, Number.POSITIVE_INFINITY);
  return { spec } as Json;
}

function failuresOf(...args: [Json, CelRuleTree, Json | undefined]): string[] {
  const { errors, warnings } = checkRules(...args, gates);
  return [...errors.map(({ field }) => field), ...warnings.map(() => "warning")];
}

test("a rule that has held is not evaluated again, except under other gates", () => {
  let reads = 0;
  const a = {
    get n() {
      return ++reads;
    },
  };
  const [object, rules] = [objectWith({ a }), rulesFor("self.n > 0")];
  failuresOf(object, rules, undefined);
  reads = 0;
  expect(failuresOf(objectWith({ a, b: { n: 0 } }), rules, object)).toEqual(["spec[b]"]);
  expect(reads).toBe(0);
  checkRules(object, rules, undefined, gatesOf({ kubernetesVersion: "1.33" }));
  expect(reads).toBeGreaterThan(0);
});

test("a transition rule that held for a change still runs when the part stays the same", () => {
  const rules = rulesFor("self.n > oldSelf.n");
  const next = objectWith({ a: { n: 2 } });
  expect(failuresOf(next, rules, objectWith({ a: { n: 1 } }))).toEqual([]);
  expect(failuresOf(next, rules, next)).toEqual(["spec[a]"]);
  expect(failuresOf(next, rules, next)).toEqual(["spec[a]"]);
});

test("a transition rule that held without a change runs for another old value", () => {
  const [rules, object] = [rulesFor("self.n == oldSelf.n"), objectWith({ a: { n: 2 } })];
  expect(failuresOf(object, rules, object)).toEqual([]);
  expect(failuresOf(object, rules, objectWith({ a: { n: 1 } }))).toEqual(["spec[a]"]);
});

test("an unchanged part that fails a rule gives its warning each time", () => {
  const [rules, object] = [rulesFor("self.n > 0"), objectWith({ a: { n: 0 } })];
  expect([1, 2].map(() => failuresOf(object, rules, object))).toEqual([["warning"], ["warning"]]);
});

const numbers = Array.from({ length: 250 }, (_, i) => i);
const COSTLY = "self.numbers.all(a, self.numbers.all(b, a + b >= 0))";

test("skipped rules count against the budget, which ends at the part that exceeds it", () => {
  const [rules, part] = [rulesFor(COSTLY), { numbers }];
  const object = objectWith(Object.fromEntries(numbers.map((n) => [`k${n}`, part])));
  const { errors } = checkRules(object, rules, undefined, gates);
  expect(errors).toEqual([
    expect.objectContaining({
      field: expect.stringMatching(/^spec\[k\d\d\]$/),
      message: expect.stringContaining("running out of cost budget"),
    }),
  ]);
});

test.each([
  ["is costly", COSTLY],
  ["fails", "self.numbers.size() == 0"],
])("a rule that %s leaves the slice", (_, rule) => {
  const check = () => failuresOf(objectWith({ a: { numbers } }), rulesFor(rule), undefined);
  expect(() => inSlice(check)).toThrow(expect.objectContaining({ canResume: false }));
});
