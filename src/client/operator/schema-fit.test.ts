// Which values a CRD's schema accepts, and the samples that are generated for it.
import { expect, test } from "bun:test";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { samplesFor } from "./sample-values.ts";
import { problemsOf, pruned } from "./schema-fit.ts";

const string = { type: "string" };
const boolean = { type: "boolean" };
const objectOf = (
  properties: Record<string, JSONSchemaProps>,
  rest: JSONSchemaProps = {},
): JSONSchemaProps => ({
  type: "object",
  properties,
  ...rest,
});

const open = objectOf({ spec: { "x-kubernetes-preserve-unknown-fields": true } });

test("the result of a conversion is taken as JSON, with sorted fields and exact integers", () => {
  const value = {
    b: new Date(0),
    d: [null, Number.NaN, 1.5],
    a: null,
    e: undefined,
    c: 2n ** 60n,
  };
  expect(Object.entries(pruned({ spec: value }, open).spec as object)).toStrictEqual([
    ["a", null],
    ["b", "1970-01-01T00:00:00.000Z"],
    ["c", 2n ** 60n],
    ["d", [null, null, 1.5]],
  ]);
});

test("pruning and defaulting work on copies", () => {
  const schema = objectOf({ spec: objectOf({ a: string, b: { ...string, default: "x" } }) });
  const content = { spec: { a: null, unknown: 1 }, status: {} };
  const known = pruned(content, schema);
  expect(pruned(known, schema, true)).toEqual({ spec: { b: "x" } });
  expect(known).toEqual({ spec: {} });
  expect(content).toEqual({ spec: { a: null, unknown: 1 }, status: {} });
});

const strict = objectOf({
  spec: objectOf(
    {
      id: string,
      tags: { type: "array", items: string, minItems: 1, "x-kubernetes-list-type": "set" },
    },
    { required: ["id"], "x-kubernetes-validations": [{ rule: "self.id != 'bad'" }] },
  ),
});

test.each<[string, object, string[], string[]]>([
  ["a valid spec", { id: "a", tags: ["a"] }, [], []],
  ["a missing field", {}, ["spec.id"], []],
  ["a missing item", { id: "a", tags: [] }, ["spec.tags"], []],
  ["a repeated item", { id: "a", tags: ["a", "a"] }, ["spec.tags[1]"], []],
  ["a broken CEL rule", { id: "bad" }, ["spec"], []],
  ["a wrong type", { id: 1 }, ["spec.id"], ["spec.id"]],
])("the problems of %s, in a whole and in a partial object", (_, spec, whole, partial) => {
  const fieldsOf = (isPartial: boolean) =>
    problemsOf({ spec }, strict, isPartial).map((problem) => problem.split(":")[0]);
  expect([fieldsOf(false), fieldsOf(true)]).toEqual([whole, partial]);
});

const variantsOf = (schema: JSONSchemaProps, ...others: JSONSchemaProps[]): unknown[] => [
  ...samplesFor([schema, ...others]).variantsOf(schema),
];

test.each<[JSONSchemaProps, unknown[]]>([
  [boolean, [false, true]],
  [{ ...string, enum: ["x", "y"] }, ["x", "y"]],
  [{ type: "integer", minimum: 10, maximum: 20 }, [10, 11, 19, 20]],
  [
    { type: "integer", minimum: 10, maximum: 20, exclusiveMinimum: true, exclusiveMaximum: true },
    [11, 19],
  ],
  [{ type: "integer", minimum: 0, maximum: 21, multipleOf: 7 }, [0, 7, 21]],
  [{ type: "number", minimum: 0, maximum: 1 }, [0, 0.5, 1]],
  [{ ...string, minLength: 50 }, ["alpha".padEnd(50, "a"), "alpha".padEnd(51, "a")]],
  [{ ...string, format: "ipv4" }, ["192.0.2.1"]],
  [{ ...string, pattern: "^never$" }, []],
])("the samples of %j are %j", (schema, values) => {
  expect(new Set(variantsOf(schema))).toEqual(new Set(values));
});

test("the samples of an int-or-string have both types", () => {
  const samples = variantsOf({ "x-kubernetes-int-or-string": true });
  expect(samples).toEqual(expect.arrayContaining(["alpha", 1]));
});

test("a list gets the counts around another version's bound, with distinct items", () => {
  const list = { type: "array", items: string };
  const sizes = variantsOf(list, { ...list, maxItems: 40 }).map((each) => new Set(each as []).size);
  expect(new Set(sizes)).toEqual(new Set([1, 39, 40, 41]));
});

test("the smallest value has only the required fields and items, and a seed adds others", () => {
  const list = { type: "array", items: boolean };
  const schema = objectOf(
    { a: list, b: { ...list, minItems: 1 }, c: boolean },
    { required: ["a", "b"] },
  );
  const { sampleOf } = samplesFor([schema]);
  expect(sampleOf(schema)).toEqual({ a: [], b: [false] });
  const samples = Array.from({ length: 100 }, (_, i) => JSON.stringify(sampleOf(schema, `${i}`)));
  expect(new Set(samples).size).toBeGreaterThan(20);
});
