// Decoded blocks are cached by their bytes. A cached block is valid only while the dynamic table is
// unchanged.
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { HpackDecoder } from "./decoder.ts";
import { ENTRY_OVERHEAD, staticTable } from "./static.ts";

const SIZE = 4096;

function integer(pattern: number, prefix: number, value: number): number[] {
  const mask = (1 << prefix) - 1;
  if (value < mask) return [pattern | value];
  const bytes = [pattern | mask];
  let left = value - mask;
  for (; left >= 128; left >>= 7) bytes.push((left & 127) | 128);
  return [...bytes, left];
}

const text = (s: string) => [...integer(0, 7, s.length), ...Buffer.from(s, "latin1")];
const sizeUpdate = (size: number) => integer(0x20, 5, size);
const insert = (name: string, value: string) => [0x40, ...text(name), ...text(value)];
/** Encodes a reference to the dynamic table; 0 is the newest entry. */
const dynamicIndex = (entries: number) => integer(0x80, 7, staticTable.length + entries);

type Field = readonly [name: string, value: string];

/** Every field goes into the table, as with the encoder of Go's net/http2. */
class GreedyEncoder {
  #table: Field[] = [];
  #limit = SIZE;

  encode(fields: Field[], size?: number): number[] {
    const bytes = size === undefined ? [] : sizeUpdate(size);
    this.#limit = size ?? this.#limit;
    this.#evict();
    for (const field of fields) {
      const at = this.#table.findIndex(([name, value]) => name === field[0] && value === field[1]);
      bytes.push(...(at < 0 ? insert(...field) : dynamicIndex(at)));
      if (at < 0) this.#table.unshift(field);
      this.#evict();
    }
    return bytes;
  }

  #evict(): void {
    let available = this.#limit;
    const last = this.#table.findIndex(([name, value]) => {
      available -= name.length + value.length + ENTRY_OVERHEAD;
      return available < 0;
    });
    if (last >= 0) this.#table.length = last;
  }
}

const decode = (decoder: HpackDecoder, block: number[]) => decoder.decode(Uint8Array.from(block));

const long = "x".repeat(300);

test.each<[what: string, change: number[], then: Field]>([
  ["an insertion by a long block", insert(":path", `/b?${long}`), [":path", `/b?${long}`]],
  ["an insertion by a short block", insert(":path", "/b"), [":path", "/b"]],
  [
    "a size update that empties the table",
    [...sizeUpdate(0), ...sizeUpdate(SIZE), ...insert(":path", "/c")],
    [":path", "/c"],
  ],
  [
    "a size update in a long block",
    [...sizeUpdate(0), ...sizeUpdate(SIZE), ...insert("x", long)],
    ["x", long],
  ],
])("an index means another entry after %s", (_, change, then) => {
  const decoder = new HpackDecoder(SIZE);
  decode(decoder, insert(":path", "/a"));
  expect(decode(decoder, dynamicIndex(0)).fields).toEqual([":path", "/a"]);
  decode(decoder, change);
  expect(decode(decoder, dynamicIndex(0)).fields).toEqual([...then]);
});

test.each([
  ["a short block", sizeUpdate(0)],
  ["a long block", [...sizeUpdate(0), 0, ...text("x"), ...text(long)]],
  ["an entry larger than the table", insert("x", "x".repeat(SIZE))],
])("an index is invalid after %s that empties the table", (_, change) => {
  const decoder = new HpackDecoder(SIZE);
  decode(decoder, insert(":path", "/a"));
  expect(decode(decoder, dynamicIndex(0)).fields).toEqual([":path", "/a"]);
  decode(decoder, change);
  expect(() => decode(decoder, dynamicIndex(0))).toThrow("index 62 of a table of 61");
});

test("a block that fails has changed the table too", () => {
  const decoder = new HpackDecoder(SIZE);
  decode(decoder, insert(":path", "/a"));
  decode(decoder, dynamicIndex(0));
  expect(() => decode(decoder, [...insert(":path", "/b"), 0x80])).toThrow("index 0");
  expect(decode(decoder, dynamicIndex(0)).fields).toEqual([":path", "/b"]);
});

test(`blocks decode the same with and without the cache`, async () => {
  const name = fc.constantFrom("grpc-status", "grpc-message", "x-a");
  const value = fc.constantFrom("0", "14", "", long);
  const fresh = fc.record({
    fields: fc.array(fc.tuple(name, value), { maxLength: 3 }),
    size: fc.oneof(
      { weight: 20, arbitrary: fc.constant(undefined) },
      fc.constantFrom(0, 64, 300, 900, SIZE),
    ),
  });
  // Repeats the bytes of an earlier block, whose indexes may now refer to other entries.
  const again = fc.record({ again: fc.nat(30) });
  await fc.assert(
    fc.property(fc.array(fc.oneof(fresh, again), { maxLength: 60, size: "max" }), (steps) => {
      const encoder = new GreedyEncoder();
      const cached = new HpackDecoder(SIZE);
      const uncached = new HpackDecoder(SIZE);
      const blocks: { bytes: number[]; size: number | undefined }[] = [];
      let size = SIZE;
      for (const step of steps) {
        if ("fields" in step)
          blocks.unshift({ bytes: encoder.encode(step.fields, step.size), size: step.size });
        const block = "fields" in step ? blocks[0] : blocks[step.again % blocks.length];
        if (!block) continue;
        // A size update bypasses the cache, even if the size is unchanged.
        const expected = attempt(() => decode(uncached, [...sizeUpdate(size), ...block.bytes]));
        expect(attempt(() => decode(cached, block.bytes))).toEqual(expected);
        if (typeof expected === "string") return;
        size = block.size ?? size;
      }
    }),
    { numRuns: 300 },
  );
});

function attempt<T>(run: () => T): T | string {
  try {
    return run();
  } catch (error) {
    return (error as Error).message;
  }
}
