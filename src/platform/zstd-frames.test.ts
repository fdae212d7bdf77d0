import { expect, test } from "bun:test";
import { Readable } from "node:stream";
import { constants, zstdCompressSync } from "node:zlib";
import * as fc from "fast-check";
import { byZstdFrame } from "./zstd-frames.ts";

const compressed = fc
  .record({
    unit: fc.uint8Array({ minLength: 1, maxLength: 40 }),
    // The bounds of each width of the content size, and more than one block.
    size: fc.constantFrom(0, 1, 255, 256, 65_791, 65_792, 300_000),
    checksum: fc.nat(1),
    hasSize: fc.nat(1),
  })
  .map(({ unit, size, checksum, hasSize }) =>
    zstdCompressSync(Buffer.alloc(size, unit), {
      params: {
        [constants.ZSTD_c_checksumFlag]: checksum,
        [constants.ZSTD_c_contentSizeFlag]: hasSize,
      },
    }),
  );

const skippable = fc
  .tuple(fc.nat(15), fc.uint8Array())
  .map(([nibble, data]) =>
    Buffer.from([0x50 + nibble, 0x2a, 0x4d, 0x18, data.length, 0, 0, 0, ...data]),
  );

const split = (...chunks: Uint8Array[]): Promise<Uint8Array[]> =>
  Array.fromAsync(byZstdFrame(Readable.from(chunks)));

function endsOf(chunks: readonly Uint8Array[]): number[] {
  let end = 0;
  return chunks.map(({ length }) => (end += length));
}

test("a chunk ends where a frame or a chunk of the source does, and nowhere else", async () => {
  const frames = fc.array(fc.oneof(compressed, skippable), { maxLength: 5 });
  await fc.assert(
    fc.asyncProperty(frames, fc.integer({ min: 1, max: 200 }), async (frames, chunkSize) => {
      const stream = Buffer.concat(frames);
      const chunks: Buffer[] = [];
      for (let at = 0; at < stream.length; at += chunkSize)
        chunks.push(stream.subarray(at, at + chunkSize));
      const parts = await split(...chunks);
      expect(Buffer.concat(parts)).toEqual(stream);
      const ends = new Set([...endsOf(frames), ...endsOf(chunks)]);
      expect(endsOf(parts)).toEqual([...ends].sort((a, b) => a - b));
    }),
  );
});

test("a stream that is cut short, or has other data, is refused", async () => {
  const frame = zstdCompressSync("text");
  for (let length = 1; length < frame.length; length++)
    await expect(split(frame, frame.subarray(0, length))).rejects.toThrow("ends inside a frame");
  await expect(split(frame, Buffer.from("more"))).rejects.toThrow("not a frame");
});
