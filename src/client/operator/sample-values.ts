// Generates values for a CRD's schema, on both sides of the bounds of every version. Only chance
// makes them keep a pattern or a CEL rule.
import { isObject } from "../../api/equal.ts";
import type { JSONSchemaProps as Schema } from "../../api/gen/apiextensions/v1.ts";
import { fieldSchemaOf, itemsOf } from "../../api/structural/fields.ts";
import { problemsOf } from "./schema-fit.ts";

/** Returns an integer from 0 up to, but without, the limit. */
export type Random = (limit: number) => number;

/** Below this depth, a sample has only what it requires, because a spec can embed a whole pod. */
const MAX_DEPTH = 5;
const MAX_EXTRA_ITEMS = 3;
/** No object has room for a longer string, or for many more items. */
const MAX_LENGTH = 2 ** 21;
const MAX_COUNT = 2 ** 16;
/** The bounds of a 64-bit type say nothing about real objects. */
const MAX_NUMBER = Number.MAX_SAFE_INTEGER - 1;

/** One of these suits most formats and patterns. */
const WORDS: readonly string[] = [
  ...["alpha", "beta", "gamma", "delta", "", "A", "1", "80", "1.2.3", "1Gi", "500m", "30s", "/a"],
  ...["a,b", "a.example.com", "a@example.com", "https://example.com/a", "192.0.2.1", "2001:db8::1"],
  ...["192.0.2.0/24", "2030-01-02", "2030-01-02T03:04:05Z", "YQ==", "* * * * *"],
  "123e4567-e89b-42d3-a456-426614174000",
];
const NUMBERS: readonly number[] = [1, 0, 2, 3, 80, 1500, -1, 1_000_000];

const schemasIn = (schema: Schema): Schema[] =>
  [schema.items, schema.additionalProperties, schema.anyOf, schema.allOf, schema.oneOf]
    .concat(Object.values(schema.properties ?? {}))
    .flat()
    .filter(isObject)
    .flatMap(schemasIn)
    .concat(schema);

const fits = (spec: unknown, schema: Schema): boolean =>
  problemsOf({ spec }, { type: "object", properties: { spec: schema } }, true).length === 0;

/** An item that differs from those with another index. */
function numbered(item: unknown, index: number, schema: Schema = {}): unknown {
  if (isObject(item))
    return Object.fromEntries(
      Object.entries(item).map(([name, each]) => [
        name,
        numbered(each, index, fieldSchemaOf(schema, name)),
      ]),
    );
  const other = typeof item === "number" ? item + index : `${item}${index}`;
  return schema.enum?.[index] ?? (fits(other, schema) ? other : item);
}

/** A field can move or be renamed, so each field gets the bounds of all. */
export class Samples {
  readonly #numbers: number[];
  readonly #lengths: number[];
  readonly #counts: number[];
  readonly #scalars = new Map<Schema, unknown[]>();

  constructor(versions: Schema[]) {
    const schemas = versions.flatMap(schemasIn);
    const around = (limit: number, ...names: (keyof Schema)[]): number[] => {
      const bounds = schemas.flatMap((schema) => names.map((name) => Number(schema[name])));
      const near = bounds
        .filter((each) => Math.abs(each) < limit)
        .flatMap((n) => [n - 1, n, n + 1]);
      return [...new Set(near)];
    };
    this.#numbers = around(MAX_NUMBER, "minimum", "maximum");
    this.#lengths = around(MAX_LENGTH, "minLength", "maxLength");
    this.#counts = around(MAX_COUNT, "minItems", "maxItems", "minProperties", "maxProperties");
  }

  /** Strings of each length, in the shape of the first word that allows it. */
  #padded(words: readonly string[], schema: Schema): string[] {
    return this.#lengths.flatMap((length) => {
      const shapes = Iterator.from(words).flatMap((word) => [
        word.padEnd(length, word.at(-1)).slice(0, length),
        word.padStart(length, word[0]),
      ]);
      return shapes.find((each) => each.length === length && fits(each, schema)) ?? [];
    });
  }

  #scalarsOf(schema: Schema): unknown[] {
    return this.#scalars.getOrInsertComputed(schema, () => {
      const { multipleOf = 1 } = schema;
      const numbers = [...NUMBERS, ...this.#numbers].flatMap((n) => [n, n + 0.5, n * multipleOf]);
      const all = schema.enum ?? [
        ...WORDS,
        ...this.#padded(WORDS, schema),
        ...numbers,
        false,
        true,
      ];
      return [...new Set(all)].filter((each) => fits(each, schema));
    });
  }

  /** Undefined if no value was found. By default, it is the smallest. */
  of(schema: Schema = {}, random: Random = () => 0, depth = 0): unknown {
    const count = (min = 0, max = min + MAX_EXTRA_ITEMS): number =>
      depth > MAX_DEPTH ? min : min + random(Math.min(max - min, MAX_EXTRA_ITEMS) + 1);
    if (schema.type === "array")
      return Array.from({ length: count(schema.minItems, schema.maxItems) }, () =>
        this.of(itemsOf(schema), random, depth + 1),
      ).filter((item) => item !== undefined);
    if (schema.type !== "object") {
      const scalars = this.#scalarsOf(schema);
      return scalars[random(scalars.length)];
    }
    const { properties, required = [], minProperties, maxProperties } = schema;
    const names = properties
      ? Object.keys(properties).filter((name) => required.includes(name) || count(0, 2) > 0)
      : Array.from({ length: count(minProperties, maxProperties) }, (_, i) => `key${i}`);
    return Object.fromEntries(
      names.map((name) => [name, this.of(fieldSchemaOf(schema, name), random, depth + 1)]),
    );
  }

  /** Copies of a value in which one field, however deep, has each of its values or sizes. */
  *variantsOf(given: unknown, schema: Schema = {}): Generator<unknown> {
    const value = given ?? this.of(schema);
    if (schema.type === "array") {
      const items = itemsOf(schema);
      const [first = this.of(items), ...rest] = value as unknown[];
      for (const length of this.#counts)
        yield Array.from({ length }, (_, i) => numbered(first, i, items));
      for (const item of this.variantsOf(first, items)) yield [item, ...rest];
    } else if (isObject(value)) {
      const entry = fieldSchemaOf(schema, "key0");
      for (const length of entry ? this.#counts : [])
        yield Object.fromEntries(Array.from({ length }, (_, i) => [`key${i}`, this.of(entry)]));
      for (const name of entry ? ["key0"] : Object.keys(schema.properties ?? {}))
        for (const member of this.variantsOf(value[name], fieldSchemaOf(schema, name)))
          yield { ...value, [name]: member };
    } else {
      yield* this.#scalarsOf(schema);
      if (typeof given === "string") yield* this.#padded([given], schema);
      if (schema.nullable) yield null;
    }
  }
}
