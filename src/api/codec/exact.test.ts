import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { messageSchema } from "../schema.ts";
import { decodeCbor, encodeCbor } from "./cbor.ts";
import { parseJson, untypedInteger } from "./exact.ts";
import { decodeJson } from "./json.ts";
import { decodeMessage, encodeMessage } from "./protobuf.ts";
import { jsonSerializer } from "./serializer.ts";
import { serializerOf } from "./serializers.ts";
import { withInt64sInRange, withTypedNumbers } from "./typed-numbers.ts";
import { Reader } from "./wire.ts";

const MAX_INT64 = 2n ** 63n - 1n;
const toleration = messageSchema("k8s.io.api.core.v1.Toleration");
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

test.each(["json", "yaml", "protobuf", "cbor"] as const)(
  "%s keeps every int64 in raw JSON",
  async (format) => {
    const serializer = await serializerOf(format);
    const integer = fc.bigInt({ min: -MAX_INT64 - 1n, max: MAX_INT64 }).map(untypedInteger);
    const lookalike = fc.constantFrom(
      "9007199254740993",
      '\\":9007199254740993,',
      "\\",
      0.1234567890123457,
      1e300,
    );
    const property = fc.property(
      fc.array(fc.oneof(integer, lookalike)),
      fc.string({ unit: fc.constantFrom("a"), minLength: 1 }),
      (list, key) => {
        const object = {
          apiVersion: "apps/v1",
          kind: "ControllerRevision",
          metadata: {},
          data: { [key]: list },
        };
        expect(
          (serializer.decodeObject(serializer.encodeObject(object)).value as typeof object).data,
        ).toEqual(object.data);
      },
    );
    await fc.assert(property);
  },
);

test("a long integer is found at any offset, and a digest is not taken for one", () => {
  for (let offset = 0; offset < 40; offset++)
    expect(parseJson(`${" ".repeat(offset)}9007199254740993`)).toBe(9007199254740993n);
  const digests = '{"a":"sha256:1234567890123456789f","b":"1234567890123456789"}';
  expect(jsonSerializer.decodeObject(digests).hasLongIntegers).toBe(false);
});

test.each([
  [2n ** 53n + 1n, true],
  [-(2 ** 60), true],
  [999_999_999_999_999, false],
])("for %p, the JSON serializer reports hasLongIntegers: %p", (integer, hasLongIntegers) => {
  const encoded = jsonSerializer.encodeWithReport({ integer, text: "<" });
  expect(encoded).toEqual({ text: `{"integer":${integer},"text":"\\u003c"}`, hasLongIntegers });
  for (const strict of [false, true])
    expect(jsonSerializer.decodeObject(encoded.text, { strict })).toMatchObject({
      hasLongIntegers,
    });
});

test("as in Go, a number beyond int64 or with an exponent is a float", () => {
  expect(parseJson("[9223372036854775808,9007199254740993e0,9007199254740993.0]")).toEqual([
    2 ** 63,
    2 ** 53,
    2 ** 53,
  ]);
});

test.each(["9223372036854775808", "-9223372036854775809", "1e19", "1e999", "1.5"])(
  "an int64 field rejects %s",
  (text) => {
    expect(() => decodeJson(toleration, parseJson(`{"tolerationSeconds":${text}}`))).toThrow(
      "of type int64",
    );
  },
);

test("a rounded int64 field is the same integer in JSON, protobuf and CBOR", () => {
  const object = decodeJson(toleration, { tolerationSeconds: MAX_INT64 - 1n }).object;
  const shown = 9223372036854775000n;
  expect(JSON.stringify(object)).toBe(`{"tolerationSeconds":${shown}}`);
  expect(decodeCbor(encodeCbor(object))).toEqual({ tolerationSeconds: shown });
  expect(new Reader(encodeMessage(toleration, object).subarray(-9)).int64()).toBe(shown);
  // Field 5 with that integer.
  const sent = decodeMessage(toleration, Buffer.from("28feffffffffffffff7f", "hex"));
  const rounded = { field: "tolerationSeconds", value: MAX_INT64 - 1n };
  expect(decodeJson(toleration, sent)).toMatchObject({ object, rounded });
});

test("CBOR has integers beyond 32 bits as integers, and rejects what JSON cannot hold", () => {
  expect(hex(encodeCbor(5_000_000_000))).toBe("d9d9f71b000000012a05f200");
  expect(hex(encodeCbor(-5_000_000_000))).toBe("d9d9f73b000000012a05f1ff");
  for (const item of ["1b8000000000000000", "3b8000000000000000"])
    expect(() => decodeCbor(Buffer.from(item, "hex"))).toThrow("overflows");
  expect(() => decodeCbor(Buffer.from("f97c00", "hex"))).toThrow("floating-point");
});

test("typed fields become numbers, and raw JSON stays exact", () => {
  const big = 2n ** 53n + 1n;
  const list = {
    apiVersion: "apps/v1",
    kind: "ControllerRevisionList",
    items: [{ revision: big, data: { revision: big } }],
  };
  expect<unknown>(withTypedNumbers(list).items).toEqual([
    { revision: 2 ** 53, data: { revision: big } },
  ]);
  const custom = {
    apiVersion: "example.com/v1",
    kind: "Pod",
    metadata: { generation: big },
    spec: { activeDeadlineSeconds: big },
  };
  expect<unknown>(withTypedNumbers(custom)).toMatchObject({
    metadata: { generation: 2 ** 53 },
    spec: { activeDeadlineSeconds: big },
  });
});

test("the 2^63 that earlier releases stored is read as a valid int64", () => {
  const pod = { apiVersion: "v1", kind: "Pod", spec: { activeDeadlineSeconds: 2 ** 63 } };
  expect(withInt64sInRange(pod).spec.activeDeadlineSeconds).toBe(2 ** 63 - 1024);
});

test("importing kubun changes no global, and a program's BigInt.prototype.toJSON changes nothing in kubun", async () => {
  await Promise.all([import("kubun"), import("kubun/client"), import("kubun/web")]);
  expect("toJSON" in BigInt.prototype).toBe(false);
  Object.defineProperty(BigInt.prototype, "toJSON", { configurable: true, value: () => "mine" });
  try {
    expect(stringifyJson({ id: MAX_INT64 })).toBe(`{"id":${MAX_INT64}}`);
  } finally {
    Reflect.deleteProperty(BigInt.prototype, "toJSON");
  }
});
