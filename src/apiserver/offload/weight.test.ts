import { expect, test } from "bun:test";
import { deepFreeze } from "../../api/equal.ts";
import { isLarge, isLargeJson, isLargeRequestBody, isLargeWrite } from "./weight.ts";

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

test.each([
  ["a large old object", part(0), part(6000), part(0), true, true],
  ["a large body", part(0), part(0), part(6000), true, true],
  ["two parts that are only large together", part(6000), part(3000), part(3000), true, true],
  ["a body that defaults can make large", part(6000), undefined, part(600), true, true],
  ["a small body with copy operations", part(6000), part(10), part(10), false, true],
  ["small parts", part(400), part(400), part(100), true, false],
])("whether a write with %s is large", (_, object, old, body, followsBody, expected) => {
  expect(isLargeWrite(object, old, body, followsBody)).toBe(expected);
});

test("a body that a caller has enlarged and sends again is large", () => {
  const body = { items: [0] };
  for (const expected of [false, true]) {
    expect(isLargeRequestBody(body)).toBe(expected);
    expect(isLargeWrite({}, undefined, body, true)).toBe(expected);
    body.items = new Array(6000).fill(0);
  }
});

test.each([
  ["short, with many values", new Array(60_000).fill(0), false],
  ["a few long strings", new Array(10).fill("x".repeat(100_000)), false],
  ["many numbers", new Array(16_000).fill(123_456_789), true],
  ["many nested objects", new Array(5000).fill({ a: { b: ["x".repeat(20)] } }), true],
  ["a very long string", "x".repeat(2 ** 20), true],
])("whether JSON is large if it is %s", (_, value, expected) => {
  expect(isLargeJson(Buffer.from(JSON.stringify(value)))).toBe(expected);
});
