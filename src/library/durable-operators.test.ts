import { expect, test } from "bun:test";
import { operatorOf, sites, unversioned } from "../client/operator/testing/sites.ts";
import { checkDurableOperators } from "./durable-operators.ts";

const hook = () => {};

test.each([
  ["validate", operatorOf(unversioned, { validate: hook })],
  ["several versions", operatorOf(sites)],
])("a DurableCluster refuses an operator with %s", (_, operator) => {
  expect(() => checkDurableOperators([operator])).toThrow("cannot have webhooks");
});

test("it accepts a finalizer, and a class that has a validate for its own use", () => {
  class Own {
    readonly of = unversioned;
    async reconcile() {}
    validate() {}
  }
  expect(() =>
    checkDurableOperators([operatorOf(unversioned, { finalize: hook }), new Own()]),
  ).not.toThrow();
});
