import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { Reader, ReverseWriter, Wire } from "./wire.ts";

type Op =
  | { do: "varint"; value: number }
  | { do: "int"; value: number }
  | { do: "double"; value: number }
  | { do: "string"; value: string }
  | { do: "bytes"; value: Uint8Array }
  | { do: "tag"; value: number };

const op: fc.Arbitrary<Op> = fc.oneof(
  fc.record({
    do: fc.constant("varint" as const),
    value: fc.oneof(fc.integer({ min: 0, max: 300 }), fc.maxSafeNat()),
  }),
  fc.record({
    do: fc.constant("int" as const),
    value: fc.oneof(fc.integer(), fc.maxSafeInteger()),
  }),
  fc.record({ do: fc.constant("double" as const), value: fc.double({ noNaN: true }) }),
  fc.record({
    do: fc.constant("string" as const),
    value: fc.oneof(fc.string({ maxLength: 100 }), fc.string({ unit: "binary", maxLength: 80 })),
  }),
  fc.record({ do: fc.constant("bytes" as const), value: fc.uint8Array({ maxLength: 200 }) }),
  fc.record({ do: fc.constant("tag" as const), value: fc.integer({ min: 1, max: 2000 }) }),
);

function write(w: ReverseWriter, o: Op): void {
  if (o.do === "tag") w.tag(o.value, Wire.Bytes);
  else w[o.do](o.value as never);
}

function read(r: Reader, o: Op): unknown {
  if (o.do === "tag") return (r.varint() - Wire.Bytes) / 8;
  return o.do === "int" ? r.varint() : r[o.do]();
}

test("a message written backwards is read correctly, wherever the buffer has to grow", async () => {
  await fc.assert(
    fc.property(
      fc.array(op, { minLength: 1, maxLength: 60 }),
      fc.integer({ min: 1, max: 64 }),
      (ops, size) => {
        // Take the spare buffer, so that the next writer starts with a new one.
        new ReverseWriter(1);
        const w = new ReverseWriter(size);
        for (const o of ops) write(w, o);
        const { length } = w;
        const bytes = w.finish();
        expect(bytes.length).toBe(length);
        const r = new Reader(bytes);
        for (const o of ops.toReversed()) expect(read(r, o)).toEqual(o.value);
        expect(r.done).toBe(true);
      },
    ),
    { numRuns: 1000 },
  );
});

test("concurrent writers do not share a buffer, and returned bytes are not overwritten", () => {
  const [a, b] = [new ReverseWriter(), new ReverseWriter()];
  a.string("first");
  b.string("second");
  const first = a.finish();
  const c = new ReverseWriter();
  c.string("third");
  const [second, third] = [b.finish(), c.finish()];
  expect([first, second, third].map((bytes) => new Reader(bytes).string())).toEqual([
    "first",
    "second",
    "third",
  ]);
});

test.each([1, 1000])("a byte order mark before %d characters is a part of the string", (length) => {
  const text = `\ufeff${"x".repeat(length)}`;
  const writer = new ReverseWriter();
  writer.string(text);
  expect(new Reader(writer.finish()).string()).toBe(text);
});
