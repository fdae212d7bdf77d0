import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { isUtf8 } from "./buffer.ts";
import * as web from "./buffer.web.ts";
import { type EncodingName, textEncodings } from "./text-encodings.ts";

const WebBuffer = web.Buffer as unknown as typeof Buffer;

/** Runs `use` with both implementations, and compares the results. */
function expectAgreement(use: (implementation: typeof Buffer) => unknown[]): void {
  const withPlainArrays = (results: unknown[]): unknown[] =>
    results.map((result) => (result instanceof Uint8Array ? [...result] : result));
  expect(withPlainArrays(use(WebBuffer))).toEqual(withPlainArrays(use(Buffer)));
}

const anyText = fc.string({
  unit: fc.constantFrom("a", "\0", "\x80", "é", "€", "😀", "\ud800", "\ufeff"),
});
/** Few distinct values, so that searches and comparisons often match. */
const repetitiveBytes = (minLength: number, maxLength: number) =>
  fc.uint8Array({ min: 97, max: 98, minLength, maxLength });

test.each(Object.keys(textEncodings) as EncodingName[])(
  "%s converts bytes to text and back as Node's Buffer does",
  async (encoding) => {
    const examples: [Uint8Array<ArrayBuffer>, number][] = [
      [Uint8Array.of(0xef, 0xbb, 0xbf, 97), 0],
      [new Uint8Array(20_000).fill(0x9f), 1],
    ];
    const property = fc.property(fc.uint8Array(), fc.nat(3), (bytes, start) =>
      expectAgreement((Buffer) => {
        const text = Buffer.from(bytes).toString(encoding, start);
        return [text, Buffer.from(text, encoding), Buffer.byteLength(text, encoding)];
      }),
    );
    await fc.assert(property, { examples });
  },
);

test.each([
  ["base64", "YW Jj\r\nZA"],
  ["base64", "YWJjZ"],
  ["base64", "-_+/"],
  ["base64", "Y!Q=="],
  ["hex", "abc"],
  ["hex", "ABxx01"],
] as const)("malformed %s text %j decodes as in Node", (encoding, text) => {
  expectAgreement((Buffer) => [Buffer.from(text, encoding)]);
});

test("text is measured and written as in Node, also when it does not fit", async () => {
  await fc.assert(
    fc.property(anyText, fc.nat(8), fc.constantFrom("utf8", "latin1"), (text, offset, encoding) =>
      expectAgreement((Buffer) => {
        const target = Buffer.alloc(16, 1);
        return [
          Buffer.from(text, encoding),
          Buffer.byteLength(text.toWellFormed(), encoding),
          target.write(text, offset, encoding),
          target,
        ];
      }),
    ),
  );
});

test("bytes are searched, compared, joined and copied as in Node", async () => {
  await fc.assert(
    fc.property(repetitiveBytes(4, 8), repetitiveBytes(0, 4), fc.nat(4), (long, short, offset) =>
      expectAgreement((Buffer) => {
        const [bytes, part, target] = [Buffer.from(long), Buffer.from(short), Buffer.alloc(6)];
        return [
          [
            bytes.indexOf(part, offset),
            bytes.indexOf(98, offset),
            bytes.lastIndexOf(part),
            bytes.includes(part.toString()),
          ],
          [
            Buffer.compare(long, short),
            bytes.equals(part),
            part.compare(bytes, 0, offset),
            bytes.compare(bytes, offset, 4, 1, 3),
          ],
          Buffer.concat([short, long]),
          Buffer.concat([short, long], offset * 4),
          bytes.copy(target, offset, 1),
          target,
        ];
      }),
    ),
  );
});

const numberMethods = Object.getOwnPropertyNames(web.Buffer.prototype).filter((name) =>
  /^(read|write)./.test(name),
);

test.each(numberMethods)("%s agrees with Node's, on a view with an offset", (name) => {
  expectAgreement((Buffer) => {
    const view = Buffer.from("f1e2d3c4b5a69788796a5b4c", "hex").subarray(1);
    return [Reflect.get(view, name).apply(view, name.startsWith("read") ? [2] : [200, 2]), view];
  });
});

test("slices and views of an ArrayBuffer share memory, and copies do not", () => {
  expectAgreement((Buffer) => {
    const bytes = Buffer.of(1, 2, 3, 4);
    const derived = [
      bytes.slice(1),
      Buffer.from(bytes.buffer, bytes.byteOffset + 1, 2),
      Buffer.from(bytes),
    ];
    bytes.swap16();
    return [...derived, derived.every(Buffer.isBuffer)];
  });
});

test("isUtf8 agrees with Node's", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 3 }), (bytes) => web.isUtf8(bytes) === isUtf8(bytes)),
  );
});
