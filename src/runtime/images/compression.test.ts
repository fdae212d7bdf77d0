import { expect, test } from "bun:test";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { decompressed } from "./compression.ts";

const read = async (...parts: Buffer[]) => await text(await decompressed(Readable.from(parts)));

/**
 * A zstd frame with one raw block, which declares a window of 2^`windowLog` bytes (RFC 8878,
 * section 3.1.1).
 */
const frame = (content: string, windowLog: number) =>
  Buffer.from([
    0x28,
    0xb5,
    0x2f,
    0xfd,
    0,
    (windowLog - 10) << 3,
    (content.length << 3) | 1,
    0,
    0,
    ...Buffer.from(content),
  ]);

test("zstd windows are accepted up to containerd's limit", async () => {
  expect(await read(frame("a", 29))).toBe("a");
  await expect(read(frame("a", 30))).rejects.toThrow("too much memory");
});

test("a zstd stream may begin with a skippable frame", async () => {
  expect(
    await read(Buffer.from("5e2a4d1802000000ffff", "hex"), frame("a", 20), frame("b", 20)),
  ).toBe("ab");
});

test("a tar whose first name begins like bzip2 is not taken for it", async () => {
  expect(await read(Buffer.from("BZh9-notes.txt"))).toBe("BZh9-notes.txt");
  await expect(read(Buffer.from("BZh91AY&SY"))).rejects.toThrow("bzip2");
});
