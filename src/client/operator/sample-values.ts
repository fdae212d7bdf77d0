// Generates values for a CRD's schema, on both sides of the bounds of every version. Only chance
// makes them keep a pattern or a CEL rule.
import { isComposite, isObject } from "../../api/equal.ts";
import type { JSONSchemaProps as Schema } from "../../api/gen/apiextensions/v1.ts";
import { fnv32a } from "../../api/rules/hash.ts";
import { fits, schemaAt } from "./schema-fit.ts";

/** One of these suits most formats and patterns. */
const WORDS: readonly string[] = [
  ...["alpha", "beta", "gamma", "delta", "", "A", "1", "80", "1.2.3", "1Gi", "500m", "30s", "/a"],
  ...["a,b", "a.example.com", "a@example.com", "https://example.com/a", "192.0.2.1", "2001:db8::1"],
  ...["192.0.2.0/24", "2030-01-02", "2030-01-02T03:04:05Z", "YQ==", "* * * * *"],
  "123e4567-e89b-42d3-a456-426614174000",
];
const NUMBERS: readonly number[] = [1, 0, 2, 3, 80, 1500, -1, 0.5];
const BOUNDED_FIELD = /"(\w+)":\{[^{}]*"(?:m..imum|m..Length|enum)"/g;

/** The numbers around each bound that has such a name, and is less than the limit. */
function around(schema: unknown, name: RegExp, limit: number): number[] {
  const near = Object.entries(isComposite(schema) ? schema : {}).flatMap(([key, n]) => {
    if (typeof n !== "number") return around(n, name, limit);
    return name.test(key) && Math.abs(n) < limit ? [n - 1, n, n + 1] : [];
  });
  return [...new Set(near)];
}

/** A field can move or be renamed, so each field gets the bounds of all versions. */
export function samplesFor(versions: Schema[]) {
  // The bounds of a 64-bit type say nothing, and no object has room for a longer string or list.
  const numbers = [1, 1_000_000, ...around(versions, /^m..imum$/, Number.MAX_SAFE_INTEGER)];
  const lengths = around(versions, /^m..Length$/, 2 ** 21);
  const counts = around(versions, /^m..(Items|Properties)$/, 2 ** 16).filter((n) => n >= 0);
  // It can also become the entry of a map.
  const bounded = JSON.stringify(versions).matchAll(BOUNDED_FIELD);
  const keys = Object.fromEntries([["key0"], ...bounded.map(([, name]) => [name])]);

  /** The values that the schema allows, of the given ones and of those around a bound. */
  function scalarsOf(schema: Schema, given: unknown[] = [...WORDS, ...NUMBERS]): unknown[] {
    const words = [...given.filter((each) => typeof each === "string"), ...WORDS];
    const padded = lengths.map((length) => {
      const shapes = words
        .values()
        .flatMap((word) => [word.padEnd(length, word.at(-1)), word.padStart(length, word[0])]);
      return shapes.find((each) => each.length === length && fits(each, schema));
    });
    const amounts = numbers.flatMap((n) => [n * (schema.multipleOf ?? 1), n, n + 0.5]);
    const all = new Set(schema.enum ?? [...given, ...padded, ...amounts, false, true, null]);
    return [...all].filter((each) => each !== undefined && fits(each, schema));
  }
  const scalars = new Map<Schema, unknown[]>();

  /**
   * @param seed decides each choice. Without one, the value is the smallest.
   * @param index makes it differ from the other items of its list
   */
  function sampleOf(schema: Schema = {}, seed = "", index = 0): unknown {
    const choose = (limit: number, name = ""): number =>
      seed ? (fnv32a(name + seed) >>> 8) % limit : 0;
    const { type, properties, required = [], minItems, minProperties } = schema;
    if (type !== "object" && type !== "array") {
      const all = scalars.getOrInsertComputed(schema, scalarsOf);
      const own = typeof all[0] === "number" ? all[0] + index : `${all[0]}${index}`;
      return index > 0 && fits(own, schema) ? own : all[(choose(all.length) + index) % all.length];
    }
    if (!properties) return sized(schema, (minItems ?? minProperties ?? 0) + choose(3), seed);
    const members = Object.entries(properties)
      .filter(([name]) => required.includes(name) || choose(2, `${name}?`) > 0)
      .map(([name, field]) => [name, sampleOf(field, seed && name + seed, index)]);
    return Object.fromEntries(members);
  }

  function sized(schema: Schema, length: number, seed = ""): unknown {
    const ofItem = schemaAt(schema, ["0"]);
    const items = Array.from({ length }, (_, i) => sampleOf(ofItem, seed && i + seed, i));
    return schema.items ? items : Object.fromEntries(items.map((item, i) => [`key${i}`, item]));
  }

  /** Copies of a value in which one field, however deep, has each value or size around a bound. */
  function* variantsOf(schema: Schema = {}, value = sampleOf(schema)): Generator<unknown> {
    if (!isComposite(value)) return yield* scalarsOf(schema, [value]);
    if (!schema.properties) yield* counts.map((count) => sized(schema, count));
    // An example's item may keep a pattern.
    if (Array.isArray(value) && value[0]) yield* counts.map((n) => Array(n).fill(value[0]));
    const names = schema.items ? ["0"] : Object.keys(schema.properties ?? { ...keys, ...value });
    for (const name of names)
      for (const member of variantsOf(schemaAt(schema, [name]), value[name] ?? undefined))
        yield Object.assign(isObject(value) ? {} : [], value, { [name]: member });
  }

  return { sampleOf, variantsOf };
}
