import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { decodeCbor, decodeCborSequence, encodeCbor } from "./cbor.ts";
import { parseJson } from "./exact.ts";

const hex = (text: string) => Uint8Array.from(Buffer.from(text.replaceAll(" ", ""), "hex"));

test("bodies begin with the tag of self-described CBOR", () => {
  expect(Buffer.from(encodeCbor({ a: 1 })).toString("hex")).toBe("d9d9f7a1616101");
});

test("strings may come as bytes, and bytes tagged for base64 become base64", () => {
  // {'kind': 'Pod', "data": 22(h'0102')} with byte strings for keys and values, as client-go writes
  // them.
  expect(decodeCbor(hex("d9d9f7 a2 446b696e64 43506f64 4464617461 d6 420102"))).toEqual({
    kind: "Pod",
    data: "AQI=",
  });
});

test("a sequence holds one event after the other", () => {
  const bytes = Buffer.concat([encodeCbor({ type: "ADDED" }), encodeCbor({ type: "DELETED" })]);
  expect(decodeCborSequence(bytes)).toEqual([{ type: "ADDED" }, { type: "DELETED" }]);
});

test("invalid and unsupported CBOR is rejected", () => {
  expect(() => decodeCbor(hex("a1 01 02"))).toThrow("the keys of a CBOR map must be strings");
  expect(() => decodeCbor(hex("a2 61"))).toThrow();
  expect(() => decodeCbor(hex("d8 64 01"))).toThrow("unexpected CBOR tag 100");
});

test("any JSON value comes back as it was", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const clean = parseJson(JSON.stringify(value));
      expect(decodeCbor(encodeCbor(clean))).toEqual(clean);
    }),
  );
});

test("a value has the same encoding at any depth", () => {
  const inner = { list: [[], {}, null, 1.5, 2 ** 40], gone: undefined, long: Array(300).fill("é") };
  const depth = 100_000;
  let value: unknown = inner;
  for (let i = 0; i < depth; i++) value = [value];
  const shallow = Buffer.from(encodeCbor(inner));
  const expected = [shallow.subarray(0, 3), Buffer.alloc(depth, 0x81), shallow.subarray(3)];
  expect(Buffer.concat(expected).equals(encodeCbor(value))).toBe(true);
});
