// Which values a CRD's schema accepts, and the samples that are generated for it.
import { expect, test } from "bun:test";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { type Random, Samples } from "./sample-values.ts";
import { asJson, problemsOf, pruned, withDefaults } from "./schema-fit.ts";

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

test("the result of a conversion is taken as JSON, with sorted fields and exact integers", () => {
  const value = {
    b: new Date(0),
    d: [undefined, Number.NaN, 1.5],
    a: null,
    e: undefined,
    c: 2n ** 60n,
  };
  expect(Object.entries(asJson(value) as object)).toStrictEqual([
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
  expect(withDefaults(known, schema)).toEqual({ spec: { b: "x" } });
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

const sampleOf = (schema: JSONSchemaProps, random?: Random): unknown =>
  new Samples([schema]).of(schema, random);

/** The distinct samples, if every choice falls at the same fraction of its range. */
const samplesOf = (schema: JSONSchemaProps): Set<unknown> =>
  new Set(
    Array.from({ length: 100 }, (_, i) =>
      sampleOf(schema, (limit) => Math.floor((i * limit) / 100)),
    ),
  );

test.each<[JSONSchemaProps, unknown[]]>([
  [boolean, [false, true]],
  [{ ...string, enum: ["x", "y"] }, ["x", "y"]],
  [{ type: "integer", minimum: 10, maximum: 20 }, [10, 11, 19, 20]],
  [
    { type: "integer", minimum: 10, maximum: 20, exclusiveMinimum: true, exclusiveMaximum: true },
    [11, 19],
  ],
  [
    { type: "integer", minimum: 0, maximum: 2 ** 31 - 1 },
    [0, 1, 2, 3, 80, 1500, 1_000_000, 2 ** 31 - 2, 2 ** 31 - 1],
  ],
  [{ type: "integer", minimum: 0, maximum: 21, multipleOf: 7 }, [0, 7, 14, 21]],
  [{ type: "number", minimum: 0, maximum: 1 }, [0, 0.5, 1]],
  [{ ...string, minLength: 50 }, ["alpha".padEnd(50, "a"), "alpha".padEnd(51, "a")]],
  [{ ...string, format: "ipv4" }, ["192.0.2.1"]],
  [{ ...string, pattern: "^never$" }, [undefined]],
])("the samples of %j are %j", (schema, values) => {
  expect(samplesOf(schema)).toEqual(new Set(values));
});

test("the samples of an integer without a maximum go well beyond its minimum", () => {
  expect([...samplesOf({ type: "integer", minimum: 2000 })]).toEqual(
    expect.arrayContaining([2000, 1_000_000]),
  );
});

test("the samples of an int-or-string have both types", () => {
  const samples = [...samplesOf({ "x-kubernetes-int-or-string": true })];
  expect(new Set(samples.map((each) => typeof each))).toEqual(new Set(["string", "number"]));
});

const never = { ...string, pattern: "^never$" };

test.each<[JSONSchemaProps, number[]]>([
  [{ type: "array", items: boolean }, [0, 1, 2, 3]],
  [{ type: "array", items: boolean, minItems: 2 }, [2, 3, 4, 5]],
  [{ type: "array", items: boolean, minItems: 1, maxItems: 2 }, [1, 2]],
  [{ type: "array", items: boolean, maxItems: 1000 }, [0, 1, 2, 3]],
  [{ type: "array", items: never }, [0]],
  [{ type: "object", additionalProperties: boolean, minProperties: 1, maxProperties: 2 }, [1, 2]],
  [objectOf({ a: boolean, b: boolean, c: never }, { required: ["a"] }), [1, 2]],
])("the samples of %j have the sizes %j", (schema, sizes) => {
  const samples = [...samplesOf(schema)].map(asJson) as object[];
  expect(new Set(samples.map((each) => Object.keys(each).length))).toEqual(new Set(sizes));
});

test("the smallest value has only the required fields and items", () => {
  const list = { type: "array", items: boolean };
  const schema = objectOf(
    { a: list, b: { ...list, minItems: 1 }, c: boolean },
    { required: ["a", "b"] },
  );
  expect(sampleOf(schema)).toEqual({ a: [], b: [false] });
});

test("a sample of a deep schema has optional fields only in its first six levels", () => {
  let schema: JSONSchemaProps = boolean;
  for (let i = 0; i < 10; i++) schema = objectOf({ a: schema });
  expect(sampleOf(schema, (limit) => limit - 1)).toEqual({
    a: { a: { a: { a: { a: { a: {} } } } } },
  });
});
