import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { rounds } from "../../testing/seed.ts";
import { deepEqual } from "../equal.ts";
import type { JSONSchemaProps } from "../gen/apiextensions/v1.ts";
import { dropNulls, fillDefaults, isNormalized, type Json, prune } from "./fields.ts";

const names = fc.constantFrom("a", "b", "metadata");
const { value, schema } = fc.letrec<{ value: Json; schema: JSONSchemaProps }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(1, null),
    fc.array(tie("value"), { maxLength: 2 }),
    fc.dictionary(names, tie("value"), { maxKeys: 2 }),
  ),
  schema: fc.oneof(
    { maxDepth: 3 },
    fc.constant({}),
    fc.record(
      {
        properties: fc.dictionary(names, tie("schema"), { maxKeys: 3 }),
        additionalProperties: fc.oneof(fc.constant(true), tie("schema")),
        items: tie("schema"),
        nullable: fc.constant(true),
        default: fc.constant(2),
        "x-kubernetes-preserve-unknown-fields": fc.constant(true),
        "x-kubernetes-embedded-resource": fc.constant(true),
      },
      { requiredKeys: [] },
    ),
  ),
}));

test("an object that fits its schema is left alone by pruning and defaulting", async () => {
  let fitting = 0;
  const property = fc.property(
    fc.dictionary(names, value, { minKeys: 1 }),
    schema,
    (object, given) => {
      if (!isNormalized(object, given)) return true;
      fitting++;
      const next = structuredClone<Json>(object);
      prune(next, given);
      dropNulls(next, given);
      fillDefaults(next, given);
      return deepEqual(next, object);
    },
  );
  await fc.assert(property, { numRuns: rounds(3000) });
  expect(fitting).toBeGreaterThan(300);
});
