// Random structural schemas with CEL rules, and values that mostly fit them.
import type { Schema } from "./custom-resource.ts";
import type { Json, Random } from "./edits.ts";
import { type CelType, type Operands, randomExpression } from "./expressions.ts";

/** A valid value first. */
const formats: Readonly<Record<string, readonly string[]>> = {
  duration: ["1h", "2 days", "1"],
  "date-time": ["2020-01-01T00:00:00Z", "2020-01-01T01:00:00.5+01:00", "2020-13-01T00:00:00Z"],
  date: ["2020-02-29", "2021-02-29"],
  byte: ["YWI=", "YWI"],
  ipv4: ["192.0.2.7", "192.0.02.7", "::1"],
  hostname: ["a.example.com", "-a", "a_b"],
  uri: ["https://a.example.com", "/a", "a"],
  unknown: ["a"],
};
const fieldNames = ["a", "b", "c", "namespace", "x-y"];
const oddValues: readonly Json[] = [
  null,
  null,
  "",
  "a",
  1,
  1.5,
  true,
  [],
  {},
  ["a"],
  { unknown: 1 },
];

function scalarSchema(random: Random): Schema {
  const bounds = random.some(0.12, {
    minimum: 1,
    maximum: 7,
    exclusiveMinimum: true,
    multipleOf: 2,
    enum: [1, 2],
    not: { enum: [0] },
  });
  const alternatives = {
    [random.pick(["anyOf", "oneOf", "allOf"])]: [{ pattern: "^a" }, { minLength: 2 }],
  };
  return random.pick<object>([
    { type: "string", maxLength: 8 },
    {
      type: "string",
      ...random.some(0.25, {
        maxLength: 2,
        minLength: 1,
        pattern: "^[a-z]*$",
        enum: ["a", "b"],
        ...alternatives,
      }),
    },
    { type: "string", maxLength: 30, format: random.pick(Object.keys(formats)) },
    { type: "integer", ...bounds },
    { type: "number", ...bounds },
    { type: "boolean" },
    random.pick([{ "x-kubernetes-int-or-string": true }, { type: "object" }]),
  ]) as Schema;
}

export function objectSchema(random: Random, depth: number): Schema {
  const names = fieldNames.filter((name) => name === "a" || random.chance(0.4));
  const keywords = {
    required: ["a"],
    minProperties: 1,
    "x-kubernetes-map-type": "atomic",
    "x-kubernetes-preserve-unknown-fields": true,
  };
  return {
    type: "object",
    properties: Object.fromEntries(names.map((name) => [name, randomSchema(random, depth - 1)])),
    ...random.some(0.12, keywords),
  };
}

function compositeSchema(random: Random, depth: number): Schema {
  const list = {
    type: "array",
    ...random.some(0.9, { maxItems: 3 }),
    ...random.some(0.1, { minItems: 1 }),
  };
  const keyed = (item: Schema): Schema => ({
    ...item,
    required: ["a"],
    properties: { ...item.properties, a: { type: "string", maxLength: 8 } },
  });
  return random.pick<() => Schema>([
    () => objectSchema(random, depth),
    () => objectSchema(random, depth),
    () => ({
      type: "object",
      maxProperties: 3,
      additionalProperties: randomSchema(random, depth - 1),
      ...random.some(0.2, { "x-kubernetes-map-type": "atomic" }),
    }),
    () => ({ ...list, items: randomSchema(random, depth - 1) }),
    () => ({
      ...list,
      items: { type: random.pick(["string", "integer"]) },
      "x-kubernetes-list-type": "set",
    }),
    () => ({
      ...list,
      items: keyed(objectSchema(random, depth)),
      "x-kubernetes-list-type": "map",
      "x-kubernetes-list-map-keys": ["a"],
    }),
    () => ({
      type: "object",
      "x-kubernetes-embedded-resource": true,
      "x-kubernetes-preserve-unknown-fields": true,
    }),
  ])();
}

/** Keywords that are wrong in most places. */
const misplaced = {
  type: "",
  uniqueItems: true,
  additionalProperties: true,
  anyOf: [{ type: "string" }],
  "x-kubernetes-list-type": "set",
  "x-kubernetes-list-map-keys": ["b"],
  "x-kubernetes-map-type": "granular",
  "x-kubernetes-embedded-resource": true,
};

function randomSchema(random: Random, depth: number): Schema {
  const schema =
    depth > 0 && random.chance(0.55) ? compositeSchema(random, depth) : scalarSchema(random);
  return {
    ...schema,
    ...random.some(0.1, {
      nullable: true,
      default: randomValue(schema, random),
      "x-kubernetes-validations": [randomRule(schema, random)],
    }),
    ...(random.some(0.002, misplaced) as object),
  };
}

const celTypes: Readonly<Record<string, CelType>> = {
  boolean: "bool",
  integer: "int",
  number: "double",
  string: "string",
  duration: "duration",
  "date-time": "timestamp",
  date: "timestamp",
  byte: "bytes",
  "integer[]": "ints",
  "string[]": "strings",
  "string{}": "map",
};

export function operandsOf(schema: Schema, path: string): Operands {
  const { type = "string", format, items, additionalProperties, properties = {} } = schema;
  const own =
    celTypes[String(format)] ??
    celTypes[
      items ? `${items.type}[]` : additionalProperties ? `${additionalProperties.type}{}` : type
    ];
  if (own) return [[own, path]];
  if (items) return [["int", `size(${path})`], ...operandsOf(items, `${path}[0]`)];
  return Object.entries(properties).flatMap(([name, property]): Operands => {
    const field = `${path}.${name.replace("-", "__dash__")}`;
    return [["bool", `has(${field})`], ...operandsOf(property, field)];
  });
}

function randomRule(schema: Schema, random: Random): object {
  const operands = operandsOf(schema, "self");
  return {
    ...random.pick([
      { rule: randomExpression("bool", operands, random, 1) },
      {
        rule: randomExpression("bool", [...operands, ...operandsOf(schema, "oldSelf")], random, 1),
      },
      { rule: "self == oldSelf" },
      { rule: "oldSelf.orValue(self) == self", optionalOldSelf: true },
    ]),
    ...random.some(0.25, {
      message: "is wrong",
      messageExpression: randomExpression("string", operands, random, 0),
      reason: random.pick(["FieldValueForbidden", "FieldValueRequired", "FieldValueDuplicate"]),
      fieldPath: schema.properties && ".a",
    }),
  };
}

/** @param odd how often a value ignores its schema */
export function randomValue(schema: Schema, random: Random, odd = 0.03): Json {
  if (random.chance(odd)) return random.pick(oddValues);
  const { type, format, items, properties, additionalProperties, required } = schema;
  const values = additionalProperties && { b: additionalProperties, a: additionalProperties };
  if (items)
    return Array.from({ length: random.pick([0, 1, 1, 2, 2]) }, () =>
      randomValue(items, random, odd),
    );
  if (schema["x-kubernetes-embedded-resource"]) {
    const metadata = {
      name: "a",
      ...random.some(odd, { name: "a/b", namespace: "A", annotations: { "": "" }, unknown: 1 }),
    };
    return {
      ...random.some(1 - odd, { kind: "Thing", apiVersion: "v1", metadata }),
      size: random.below(2),
    };
  }
  if (type === "object")
    return Object.fromEntries(
      Object.entries(properties ?? values ?? { free: { type: "string" } })
        .filter(([name]) => random.chance(required?.includes(name) ? 1 - odd : 0.7))
        .map(([name, property]) => [name, randomValue(property, random, odd)]),
    );
  if (format)
    return random.chance(1 - 8 * odd)
      ? formats[String(format)]![0]!
      : random.pick(formats[String(format)]!);
  const byType: Record<string, Json[]> = {
    string: ["a", "a", "b", "ab", "", "1", "é<"],
    integer: [0, 1, 2, 2, 8],
    number: [1, 2, 2, 2.5],
    boolean: [true, false],
  };
  return random.pick(byType[String(type)] ?? [1, "a"]);
}

/** Whether a value has a list where its schema has a string. */
export function hasListAsString(value: Json | undefined, schema: Schema | undefined): boolean {
  if (!schema || typeof value !== "object" || value === null) return false;
  if (Array.isArray(value))
    return schema.type === "string" || value.some((item) => hasListAsString(item, schema.items));
  return Object.entries(value).some(([name, field]) =>
    hasListAsString(field, schema.properties?.[name] ?? schema.additionalProperties),
  );
}
