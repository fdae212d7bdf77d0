import { expect, test } from "bun:test";
import { deepFreeze } from "../../api/equal.ts";
import { isLarge } from "./weight.ts";

const part = (values: number): object => ({ items: new Array(values).fill(0) });

test("a frozen part weighs the same each time, alone and beside others", () => {
  const spec = deepFreeze(part(3000));
  for (let i = 0; i < 2; i++) {
    expect(isLarge({ status: part(3000), spec })).toBe(true);
    expect(isLarge({ spec })).toBe(false);
    expect(isLarge({ spec, status: part(3000) })).toBe(true);
  }
});

test("the revisions of an object walk their shared spec once", () => {
  let reads = 0;
  const spec = Object.freeze({
    get replicas() {
      return ++reads;
    },
  });
  for (let revision = 0; revision < 10; revision++) isLarge({ spec, status: { revision } });
  expect(reads).toBe(1);
});
