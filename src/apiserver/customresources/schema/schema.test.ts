import { expect, test } from "bun:test";
import { FeatureGates } from "../../../api/features/gates.ts";
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { checkSchema } from "../../../api/structural/check.ts";
import { dropNulls, fillDefaults, type Json, prune } from "../../../api/structural/fields.ts";
import { checkLists } from "../../../api/structural/lists.ts";
import { checkRules, compileRules } from "../../../api/structural/rules.ts";
import { Errors } from "../../../api/validation/errors.ts";
import { baselineGates } from "../../../testing/default-version.ts";
import { checkStructural } from "./structural.ts";

const schema: JSONSchemaProps = {
  type: "object",
  properties: {
    spec: {
      type: "object",
      required: ["name"],
      properties: {
        name: { type: "string", maxLength: 5, pattern: "^[a-z]+$" },
        size: { type: "integer", minimum: 1, maximum: 10, default: 3 },
        mode: { type: "string", enum: ["slow", "fast"], default: "slow" },
        limit: { "x-kubernetes-int-or-string": true },
        labels: { type: "object", additionalProperties: { type: "string" } },
        free: {
          type: "object",
          "x-kubernetes-preserve-unknown-fields": true,
          properties: { known: { type: "object" } },
        },
        ports: {
          type: "array",
          "x-kubernetes-list-type": "map",
          "x-kubernetes-list-map-keys": ["port"],
          items: {
            type: "object",
            properties: { port: { type: "integer" }, name: { type: "string", minLength: 2 } },
          },
        },
        tags: {
          type: "array",
          maxItems: 2,
          "x-kubernetes-list-type": "set",
          items: { type: "string" },
        },
        from: {
          type: "object",
          properties: { a: { type: "string" }, b: { type: "string" } },
          oneOf: [{ required: ["a"] }, { required: ["b"] }],
        },
        since: { type: "string", format: "date-time", nullable: true },
        template: {
          type: "object",
          "x-kubernetes-embedded-resource": true,
          "x-kubernetes-preserve-unknown-fields": true,
        },
      },
    },
  },
};
const wrap = (spec: Json): { [name: string]: Json } => ({
  apiVersion: "x.io/v1",
  kind: "X",
  metadata: { name: "x" },
  spec,
});
const texts = (errors: readonly { field: string; message: string }[]) =>
  errors.map((e) => `${e.field}: ${e.message}`);

test("unknown fields are pruned and reported", () => {
  const object = wrap({
    name: "a",
    nope: 1,
    labels: { x: "y" },
    free: { any: { thing: 1 }, known: { gone: 1 } },
    ports: [{ port: 1, odd: 2 }],
  });
  expect(prune(object, schema)).toEqual(["spec.free.known.gone", "spec.nope", "spec.ports[0].odd"]);
  expect(object.spec).toEqual({
    name: "a",
    labels: { x: "y" },
    free: { any: { thing: 1 }, known: {} },
    ports: [{ port: 1 }],
  });
});

test("defaults replace missing values and non-nullable nulls", () => {
  const object = wrap({ name: null, size: null, since: null, mode: "fast" });
  dropNulls(object, schema);
  fillDefaults(object, schema);
  expect(object.spec).toEqual({ size: 3, since: null, mode: "fast" });
});

test.each<[spec: Json, errors: string[]]>([
  [{ name: "ok", limit: "5%", from: { a: "x" } }, []],
  [
    { size: 0 },
    [
      "spec.size: Invalid value: 0: spec.size in body should be greater than or equal to 1",
      "spec.name: Required value",
    ],
  ],
  [
    { name: 5 },
    ['spec.name: Invalid value: "integer": spec.name in body must be of type string: "integer"'],
  ],
  [{ name: "toolong" }, ["spec.name: Too long: may not be more than 5 bytes"]],
  [{ name: "A" }, ["spec.name: Invalid value: \"A\": spec.name in body should match '^[a-z]+$'"]],
  [
    { name: "a", mode: "x" },
    ['spec.mode: Unsupported value: "x": supported values: "slow", "fast"'],
  ],
  [
    { name: "a", limit: 1.5 },
    [
      'spec.limit: Invalid value: "number": spec.limit in body must be of type integer,string: "number"',
    ],
  ],
  [
    { name: "a", since: "today" },
    ['spec.since: Invalid value: "today": spec.since in body must be of type date-time: "today"'],
  ],
  [{ name: "a", tags: ["a", "b", "c"] }, ["spec.tags: Too many: 3: must have at most 2 items"]],
  [
    { name: "a", from: { a: "x", b: "y" } },
    [
      '<nil>: Invalid value: "": "spec.from" must validate one and only one schema (oneOf). Found 2 valid alternatives',
    ],
  ],
])("%j is validated with upstream's messages", (spec, expected) => {
  const errors = new Errors(baselineGates);
  checkSchema(wrap(spec), schema, errors);
  expect(texts(errors.list)).toEqual(expected);
});

test("an update is not rejected for unchanged values", () => {
  const old = wrap({
    name: "UPPER",
    ports: [
      { port: 1, name: "x" },
      { port: 2, name: "y" },
    ],
  });
  const check = (spec: Json) => {
    const errors = new Errors(baselineGates);
    checkSchema(wrap(spec), schema, errors, { value: old });
    return errors.list.map((e) => e.field);
  };
  expect(
    check({
      name: "UPPER",
      size: 2,
      ports: [
        { port: 2, name: "y" },
        { port: 1, name: "x" },
      ],
    }),
  ).toEqual([]);
  expect(check({ name: "Other", ports: [{ port: 2, name: "z" }] })).toEqual([
    "spec.name",
    "spec.ports[0].name",
  ]);
});

test("sets and maps have each element once", () => {
  const errors = new Errors(baselineGates);
  checkLists(
    wrap({ tags: ["a", "b", "a"], ports: [{ port: 1 }, { port: 1, name: "x" }] }),
    schema,
    errors,
  );
  expect(texts(errors.list)).toEqual([
    'spec.tags[2]: Duplicate value: "a"',
    'spec.ports[1]: Duplicate value: {"port":1}',
  ]);
});

function evaluateRules(rules: JSONSchemaProps["x-kubernetes-validations"], spec: Json, old?: Json) {
  const withRules = {
    ...schema,
    properties: { spec: { ...schema.properties!.spec!, "x-kubernetes-validations": rules } },
  };
  const { errors, warnings } = checkRules(
    wrap(spec),
    compileRules(withRules, true),
    old === undefined ? undefined : wrap(old),
    baselineGates,
  );
  return { errors: texts(errors), warnings };
}

test("rules report why an object is rejected", () => {
  expect(evaluateRules([{ rule: "self.size > 1" }], { size: 1 }).errors).toEqual([
    "spec: Invalid value: failed rule: self.size > 1",
  ]);
  expect(
    evaluateRules(
      [
        {
          rule: "self.size > 1",
          message: "more!",
          reason: "FieldValueForbidden",
          fieldPath: ".size",
        },
      ],
      { size: 1 },
    ).errors,
  ).toEqual(["spec.size: Forbidden: more!"]);
  expect(
    evaluateRules([{ rule: "false", messageExpression: "'size is ' + string(self.size)" }], {
      size: 1,
    }).errors,
  ).toEqual(["spec: Invalid value: size is 1"]);
  expect(evaluateRules([{ rule: "self.labels['x'] == 'y'" }], { labels: {} }).errors).toEqual([
    "spec: Invalid value: \"object\": no such key: x evaluating rule: self.labels['x'] == 'y'",
  ]);
});

test("transition rules apply to updates, and other rules ratchet", () => {
  const grows = [{ rule: "self.size >= oldSelf.size" }];
  expect(evaluateRules(grows, { size: 1 }).errors).toEqual([]);
  expect(evaluateRules(grows, { size: 1 }, { size: 2 }).errors).toEqual([
    "spec: Invalid value: failed rule: self.size >= oldSelf.size",
  ]);
  expect(evaluateRules([{ rule: "self.size > 1" }], { size: 1 }, { size: 1 })).toEqual({
    errors: [],
    warnings: ["spec: Invalid value: failed rule: self.size > 1"],
  });
  const optional = [{ rule: "oldSelf.hasValue() || self.size == 1", optionalOldSelf: true }];
  expect([
    evaluateRules(optional, { size: 2 }).errors.length,
    evaluateRules(optional, { size: 2 }, { size: 2 }).errors.length,
  ]).toEqual([1, 0]);
});

test.each<[string, JSONSchemaProps, Json, Json]>([
  [
    "formats",
    { type: "object", properties: { a: { type: "string", format: "duration" } } },
    { a: "1h" },
    { a: "1h" },
  ],
  [
    "unknown fields",
    { type: "object", "x-kubernetes-preserve-unknown-fields": true },
    { a: 1 },
    { a: 1 },
  ],
  [
    "list types",
    { type: "array", "x-kubernetes-list-type": "set", items: { type: "integer" } },
    [1, 2],
    [2, 1],
  ],
])("an optional oldSelf has its schema's %s from 1.37 on", (_, node, value, old) => {
  const rules = compileRules({
    ...node,
    "x-kubernetes-validations": [{ rule: "oldSelf.value() == self", optionalOldSelf: true }],
  });
  expect(checkRules(value, rules, old, new FeatureGates({}, "1.36")).errors).toHaveLength(1);
  expect(checkRules(value, rules, old, new FeatureGates({}, "1.37")).errors).toEqual([]);
});

test("unknown fields cannot be compared with an oldSelf that has no schema", () => {
  const spec = { free: { a: 1 } };
  expect(
    evaluateRules([{ rule: "self == oldSelf.value()", optionalOldSelf: true }], spec, spec).errors,
  ).toEqual([expect.stringContaining("no such overload")]);
});

test.each([
  [{ rule: "self == oldSelf", messageExpression: "oldSelf.name" }, "old"],
  [{ rule: "false", messageExpression: "oldSelf.name" }, "fallback"],
  [
    {
      rule: "!oldSelf.hasValue()",
      optionalOldSelf: true,
      messageExpression: "oldSelf.orValue(self).name",
    },
    "old",
  ],
  [
    {
      rule: "!oldSelf.hasValue()",
      optionalOldSelf: true,
      messageExpression: "oldSelf.value().name",
    },
    "fallback",
  ],
])("the message of %j is %s", (rule, expected) => {
  const { errors } = evaluateRules(
    [{ ...rule, message: "fallback" }],
    { name: "new" },
    { name: "old" },
  );
  expect(errors).toEqual([`spec: Invalid value: ${expected}`]);
});

test("an object cannot exceed its cost budget", () => {
  const expensive = { rule: "lists.range(3000).all(x, lists.range(100).all(y, x + y >= 0))" };
  expect(evaluateRules([expensive, { rule: "false" }], {}).errors).toEqual([
    expect.stringContaining("no further validation rules will be run"),
  ]);
});

test.each<[JSONSchemaProps, string[]]>([
  [schema, []],
  [{ type: "string" }, ['s.type: Invalid value: "string": must be object at the root']],
  [
    { type: "object", properties: { a: {} } },
    ["s.properties[a].type: Required value: must not be empty for specified object fields"],
  ],
  [
    { type: "object", properties: { a: { type: "array" } } },
    ["s.properties[a].items: Required value: must be specified"],
  ],
  [
    { type: "object", anyOf: [{ type: "object" }] },
    ["s.anyOf[0].type: Forbidden: must be empty to be structural"],
  ],
  [
    { type: "object", allOf: [{ properties: { b: { minimum: 1 } } }] },
    ["s.properties[b]: Required value: because it is defined in s.allOf[0].properties[b]"],
  ],
  [
    {
      type: "object",
      properties: { metadata: { type: "object", properties: { labels: { type: "object" } } } },
    },
    [
      "s.properties[metadata]: Forbidden: must not specify anything other than name and generateName, but metadata is implicitly specified",
    ],
  ],
])("%j is checked for being structural", (given, expected) => {
  const errors = new Errors(baselineGates);
  checkStructural(given, errors, "s");
  expect(texts(errors.list)).toEqual(expected);
});

const taken: [schema: JSONSchemaProps, good: Json[], bad: Json[]][] = [
  [{ type: "number", multipleOf: 0.1 }, [0.3, 0.7, -1.1, 0, 3], [0.35, 0.01]],
  [{ type: "integer", multipleOf: 2 }, [4, 2 ** 40], [3, 2 ** 40 + 1]],
  [
    { type: "string", format: "ipv4" },
    ["10.0.0.1", "010.0.00.1", "::ffff:10.0.0.1"],
    ["::1", "10.0.0.256"],
  ],
];

test.each(taken)("%j accepts what upstream accepts", (schema, good, bad) => {
  const passes = (value: Json) => {
    const errors = new Errors(baselineGates);
    checkSchema(value, schema, errors);
    return errors.list.length === 0;
  };
  expect([...good, ...bad].filter(passes)).toEqual(good);
});

test("a rule's field is named as other errors name it", () => {
  const rules = [{ rule: "false", fieldPath: "['a-b']" }];
  const spec: JSONSchemaProps = {
    type: "object",
    properties: { "a-b": { type: "string" } },
    "x-kubernetes-validations": rules,
  };
  const { errors } = checkRules(
    wrap({}),
    compileRules({ type: "object", properties: { spec } }, true),
    undefined,
    baselineGates,
  );
  expect(errors.map(({ field }) => field)).toEqual(["spec.a-b"]);
});
