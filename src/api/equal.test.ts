import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { copy, deepEqual, deepFreeze, deepFreezeSharing, withEqualParts } from "./equal.ts";

test("absent and undefined members are equal, null and absent are not", () => {
  expect(deepEqual({ a: 1, b: undefined }, { a: 1 })).toBe(true);
  expect(deepEqual({ a: null }, {})).toBe(false);
  expect(deepEqual([], {})).toBe(false);
  expect(deepEqual({ toString: undefined }, {})).toBe(true);
  expect(deepEqual({ a: 1 }, { b: 1 })).toBe(false);
});

test("a copy is equal, shares nothing, and is not frozen", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const clean = deepFreeze(JSON.parse(JSON.stringify(value)) as unknown);
      const c = copy(clean);
      expect(deepEqual(c, clean)).toBe(true);
      if (typeof clean === "object" && clean !== null && Object.keys(clean).length > 0) {
        expect(c).not.toBe(clean as never);
        expect(Object.isFrozen(c)).toBe(false);
      }
    }),
  );
});

test("values are equal exactly when their sorted JSON is", async () => {
  const sorted = (v: unknown): unknown =>
    Array.isArray(v)
      ? v.map(sorted)
      : typeof v === "object" && v !== null
        ? Object.entries(v)
            .sort(([a], [b]) => (a < b ? -1 : 1))
            .map(([k, x]) => [k, sorted(x)])
        : v;
  const small = fc.jsonValue({ maxDepth: 2 }).map((v) => JSON.parse(JSON.stringify(v)) as unknown);
  await fc.assert(
    fc.property(small, small, (a, b) => {
      expect(deepEqual(a, b)).toBe(
        JSON.stringify([Array.isArray(a), typeof a, sorted(a)]) ===
          JSON.stringify([Array.isArray(b), typeof b, sorted(b)]),
      );
    }),
  );
});

test("deepFreezeSharing shares the equal parts of the other value", () => {
  const like = deepFreeze({
    name: "a",
    spec: { ports: [{ port: 80 }, { port: 81 }], env: [{ name: "X" }] },
  });
  const value = deepFreezeSharing(
    { name: "b", spec: { added: {}, ports: [{ port: 80 }, { port: 82 }], env: [{ name: "X" }] } },
    like,
  );
  expect(value.spec.env).toBe(like.spec.env);
  expect(value.spec.ports[0]).toBe(like.spec.ports[0]!);
  expect(value.spec.ports[1]).toEqual({ port: 82 });
  expect(deepFreezeSharing(copy(like), like)).toBe(like);
});

test("deepFreezeSharing uses the fallback only for parts that the previous value lacks", () => {
  const previous = deepFreeze({ spec: { image: "a" }, status: {} });
  const fallback = deepFreeze({
    spec: { image: "a" },
    status: { conditions: [{ type: "Ready" }] },
  });
  const value = deepFreezeSharing(copy(fallback), previous, fallback);
  expect(value.spec).toBe(previous.spec);
  expect(value.status.conditions).toBe(fallback.status.conditions);
});

test("deepFreezeSharing freezes the whole value and preserves its JSON", async () => {
  // Few names and values, so that parts are often equal, or differ only in their order.
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom("1", "null", '"a"'),
      fc.array(tie("tree"), { maxLength: 2 }).map((items) => `[${items.join()}]`),
      fc
        .array(fc.tuple(fc.constantFrom("a", "b", "0", "length", "__proto__"), tie("tree")), {
          maxLength: 2,
        })
        .map((members) => `{${members.map(([name, text]) => `"${name}":${text}`).join()}}`),
    ),
  }));
  const isFrozen = (v: unknown): boolean =>
    typeof v !== "object" || v === null || (Object.isFrozen(v) && Object.values(v).every(isFrozen));
  await fc.assert(
    fc.property(tree, tree, tree, (text, other, fallback) => {
      const value = deepFreezeSharing(
        JSON.parse(text),
        deepFreeze(JSON.parse(other)),
        deepFreeze(JSON.parse(fallback)),
      );
      expect(JSON.stringify(value)).toBe(JSON.stringify(JSON.parse(text)));
      expect(isFrozen(value)).toBe(true);
    }),
    { numRuns: 2000 },
  );
  expect(Object.keys(deepFreezeSharing({ b: 1, a: 1 }, deepFreeze({ a: 1, b: 1 })))).toEqual([
    "b",
    "a",
  ]);
});

test("withEqualParts takes the equal parts of another value, and changes neither", () => {
  const previous = deepFreeze({ same: { a: 1, b: [2] }, list: [{ x: 1 }, { x: 2 }], gone: {} });
  const value = deepFreeze({ same: { b: [2], a: 1 }, list: [{ x: 1 }, { x: 3 }], added: {} });
  const shared = withEqualParts(value, previous);
  expect(shared).toEqual(value);
  expect(shared.same).toBe(previous.same);
  expect(shared.list[0]).toBe(previous.list[0]!);
  expect(shared.list[1]).toBe(value.list[1]!);
  expect(withEqualParts(value, { other: 1 })).toBe(value);
});
