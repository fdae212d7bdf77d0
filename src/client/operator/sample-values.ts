// Generates values for a CRD's schema. They keep its types, bounds and formats, but only chance
// makes them keep a pattern or a CEL rule.
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { fieldSchemaOf, itemsOf } from "../../api/structural/fields.ts";
import { problemsOf } from "./schema-fit.ts";

/** Returns an integer from 0 up to, but without, the limit. */
export type Random = (limit: number) => number;

/** Below this depth, a value has only what it requires, because a spec can embed a whole pod. */
const MAX_DEPTH = 5;
const MAX_EXTRA_ITEMS = 3;

/** One of these suits most formats and patterns. */
const WORDS: readonly string[] = [
  ...["alpha", "beta", "gamma", "delta", "", "A", "1", "80", "1.2.3", "1Gi", "500m", "30s", "/a"],
  ...["a,b", "a.example.com", "a@example.com", "https://example.com/a", "192.0.2.1", "2001:db8::1"],
  ...["192.0.2.0/24", "2030-01-02", "2030-01-02T03:04:05Z", "YQ==", "* * * * *"],
  "123e4567-e89b-42d3-a456-426614174000",
];

const fittingBySchema = new WeakMap<JSONSchemaProps, unknown[]>();

function candidatesFor(schema: JSONSchemaProps): unknown[] {
  const { type, minimum = 0, maximum = minimum + 100, minLength = 1, multipleOf = 1 } = schema;
  // The bounds of a whole integer type say nothing about real objects.
  const bounds = [minimum, maximum].filter((bound) => Math.abs(bound) < 2 ** 31 - 1);
  const numbers = [
    1,
    0,
    2,
    3,
    80,
    1500,
    -1,
    0.5,
    ...bounds.flatMap((each) => [each, each + 1, each - 1]),
  ];
  if (schema.enum) return schema.enum;
  if (type === "boolean") return [false, true];
  if (type === "integer" || type === "number") return numbers.map((each) => each * multipleOf);
  const words = [...WORDS, "a".repeat(minLength)];
  return type === "string" ? words : [...words, ...numbers];
}

function scalarsOf(schema: JSONSchemaProps): unknown[] {
  const root = { type: "object", properties: { spec: schema } };
  return fittingBySchema.getOrInsertComputed(schema, () =>
    candidatesFor(schema).filter((spec) => problemsOf({ spec }, root).length === 0),
  );
}

/** Undefined if no value was found. */
export function sampleOf(schema: JSONSchemaProps, random: Random, depth = 0): unknown {
  const inner = (each: JSONSchemaProps | undefined): unknown =>
    sampleOf(each ?? {}, random, depth + 1);
  const count = (min = 0, max = min + MAX_EXTRA_ITEMS): number =>
    depth > MAX_DEPTH ? min : min + random(Math.min(max - min, MAX_EXTRA_ITEMS) + 1);
  if (schema.type === "array")
    return Array.from({ length: count(schema.minItems, schema.maxItems) }, () =>
      inner(itemsOf(schema)),
    ).filter((item) => item !== undefined);
  if (schema.type !== "object") {
    const scalars = scalarsOf(schema);
    return scalars[random(scalars.length)];
  }
  const { properties, required = [], minProperties, maxProperties } = schema;
  const names = properties
    ? Object.keys(properties).filter((name) => required.includes(name) || count(0, 2) > 0)
    : Array.from({ length: count(minProperties, maxProperties) }, (_, i) => `key${i}`);
  const members = names.map((name) => [name, inner(fieldSchemaOf(schema, name))]);
  return Object.fromEntries(members.filter(([, member]) => member !== undefined));
}

export const smallestValueOf = (schema: JSONSchemaProps): unknown => sampleOf(schema, () => 0);
