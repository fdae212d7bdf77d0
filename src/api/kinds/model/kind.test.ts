// Rules are typed by their kind. The type check fails if one of the invalid lines below compiles.
import { expect, test } from "bun:test";
import { kinds } from "../../../testing/default-version.ts";
import type * as core from "../../gen/core/v1.ts";
import { kindNamed, kindOf } from "../mod.ts";
import type { Rules } from "./kind.ts";

test("a misspelt field of a kind does not compile", () => {
  const wrong: Rules<core.Secret>[] = [
    // @ts-expect-error: the field is called type.
    { defaults: (s) => (s.tpye ??= "Opaque") },
    // @ts-expect-error: a Secret has no spec.
    { validate: (s, errors) => errors.nonNegative("spec.replicas", s.spec.replicas) },
    // @ts-expect-error: the field is called data.
    { immutable: ["dta"] },
    // @ts-expect-error: the rule is called defaults.
    { default: () => {} },
  ];
  expect(wrong).toHaveLength(4);
  // @ts-expect-error: there is no such kind.
  expect(kindNamed("v1/Secrte")).toBeUndefined();
});

test("all lookups of a kind return the same value", () => {
  const pod = kindNamed("v1/Pod");
  expect(kindOf({ group: "", version: "v1", kind: "Pod" })).toBe(pod);
  expect(kinds).toContain(pod);
  expect(kindNamed("events.k8s.io/v1/Event").storedAs).toBe(kindNamed("v1/Event"));
});
