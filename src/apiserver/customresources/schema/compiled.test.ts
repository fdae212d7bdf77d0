import { expect, test } from "bun:test";
import { FeatureGates } from "../../../api/features/gates.ts";
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { checkSchema } from "../../../api/structural/check.ts";
import { fieldSchemaOf, itemsOf, type Json } from "../../../api/structural/fields.ts";
import { checkLists } from "../../../api/structural/lists.ts";
import { Errors } from "../../../api/validation/errors.ts";
import { rounds, seeded } from "../../../testing/seed.ts";
import { passesFastValidation } from "./compiled.ts";
import { checkEmbedded } from "./embedded.ts";

const random = seeded();
const pick = <T>(values: readonly T[]): T => values[Math.floor(random() * values.length)]!;
const some = <T>(make: () => T): T[] => Array.from({ length: pick([0, 1, 2, 3]) }, make);

const names = ["a", "b", "constructor"];
const texts = ["", "a", "b", "abc", "😀😀", "2024-01-01"];
const numbers = [-1, 0, 1, 1.5, 2, 3, 2 ** 31, 1e39];

const keywords: Record<string, readonly unknown[]> = {
  format: ["date", "int32", "int64", "float", "unknown"],
  nullable: [true],
  enum: [["a", "abc"], [1, null], []],
  pattern: ["^a"],
  minLength: [1, 3],
  maxLength: [0, 2],
  minimum: [0, 1.5],
  maximum: [2, 2 ** 31],
  exclusiveMaximum: [true],
  multipleOf: [2],
  minItems: [1],
  maxItems: [0, 2],
  maxProperties: [1],
  required: [["a"], ["constructor"]],
  not: [{ required: ["b"] }],
  "x-kubernetes-int-or-string": [true],
  "x-kubernetes-embedded-resource": [true],
  "x-kubernetes-preserve-unknown-fields": [true],
};

function anySchema(depth: number): JSONSchemaProps {
  const type = pick([
    "string",
    "integer",
    "number",
    "boolean",
    undefined,
    ...(depth > 0 ? ["array", "array", "object", "object"] : []),
  ]);
  const schema: JSONSchemaProps = Object.fromEntries(
    some(() => pick(Object.entries(keywords))).map(([key, of]) => [key, pick(of)]),
  );
  if (type) schema.type = type;
  if (type === "array") {
    schema.items = anySchema(depth - 1);
    schema["x-kubernetes-list-type"] = pick(["atomic", "set", "map"]);
    schema["x-kubernetes-list-map-keys"] = some(() => pick(names));
  }
  if (type === "object") {
    schema.properties = Object.fromEntries(some(() => [pick(names), anySchema(depth - 1)]));
    if (random() < 0.3) schema.additionalProperties = anySchema(depth - 1);
  }
  return schema;
}

/** Generates a random value, which usually has the schema's type. */
function valueFor(schema: JSONSchemaProps | undefined): Json {
  if (!schema?.type || random() < 0.1)
    return pick<Json>([null, true, [], {}, pick(texts), pick(numbers)]);
  if (schema.type === "array") return some(() => valueFor(itemsOf(schema)));
  if (schema.type === "object")
    return Object.fromEntries(
      some(() => pick(names)).map((name) => [name, valueFor(fieldSchemaOf(schema, name))]),
    );
  return pick<Json>(
    schema.type === "string" ? texts : schema.type === "boolean" ? [true, false] : numbers,
  );
}

test("a compiled schema accepts nothing in which the checks find an error, and nearly all the rest", () => {
  const versions = [new FeatureGates({}, "1.35"), new FeatureGates({}, "1.36")];
  let [valid, accepted] = [0, 0];
  for (let i = 0; i < rounds(1000); i++) {
    const schema = anySchema(2);
    for (const gates of [...versions, ...versions]) {
      const value = valueFor(schema);
      const errors = new Errors(gates);
      checkSchema(value, schema, errors);
      checkEmbedded(value, schema, errors, "");
      checkLists(value, schema, errors);
      if (errors.list.length === 0) valid++;
      if (!passesFastValidation(value, schema, gates)) continue;
      accepted++;
      expect({ schema, value, errors: errors.list }).toEqual({ schema, value, errors: [] });
    }
  }
  expect(accepted / valid).toBeGreaterThan(0.95);
});
