import { expect, mock, test } from "bun:test";
import { hash } from "node:crypto";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { decodeArchive, encodeArchive, NotABackup, readOutline } from "./archive.ts";
import type { BackupPart, IndexPart } from "./state.ts";

const FILE_HEADER = 12;
const FRAME_HEADER = 36;
const FORMAT_OFFSET = "kubunbak".length;

async function* stream<T>(items: Iterable<T>): AsyncGenerator<T> {
  yield* items;
}

const header = (settings: Partial<ClusterFile> = {}): BackupPart => ({
  type: "header",
  version: "1",
  takenAt: "2030-01-01T00:00:00Z",
  cluster: settings as ClusterFile,
  hasVolumes: true,
});
const chunk = (length: number, fill = 1): BackupPart => ({
  type: "data",
  offset: 0,
  bytes: Buffer.alloc(length, fill),
});

/** The file's header, and then each frame. */
const piecesOf = (...parts: BackupPart[]) => Array.fromAsync(encodeArchive(stream(parts)));
const encode = async (...parts: BackupPart[]) => Buffer.concat(await piecesOf(...parts));
const decode = (...chunks: Uint8Array[]) => Array.fromAsync(decodeArchive(stream(chunks), "FILE"));

test.each([1, 7, 1000])("a backup is read from chunks of %d bytes", async (size) => {
  const parts = [header(), chunk(3), chunk(5, 2)];
  const file = await encode(...parts);
  const starts = [...file.keys()].filter((at) => at % size === 0);
  expect(await decode(...starts.map((at) => file.subarray(at, at + size)))).toEqual(parts);
});

test("small parts share a frame, which is closed after a megabyte", async () => {
  const parts = [header(), chunk(2 ** 19), chunk(2 ** 19, 2), chunk(1, 3), chunk(2 ** 20, 4)];
  const pieces = await piecesOf(...parts);
  expect(pieces).toHaveLength(4);
  expect(Bun.deepEquals(await decode(...pieces), parts)).toBe(true);
});

test("no damaged byte and no truncation goes unnoticed", async () => {
  const file = await encode(header(), chunk(3));
  for (let at = 0; at < file.length; at++) {
    await expect(decode(file.with(at, file[at]! ^ 1))).rejects.toThrow(/damaged/);
    await expect(decode(file.subarray(0, at))).rejects.toThrow(/damaged/);
  }
  await expect(decode(file, file)).rejects.toThrow("data after its end");
});

test("a missing or moved frame is noticed", async () => {
  const [start, first, second, end] = await piecesOf(header(), chunk(2 ** 20), chunk(1));
  await expect(decode(start!, first!, end!)).rejects.toThrow(
    `the checksum at offset ${FILE_HEADER + first!.length} does not match`,
  );
  await expect(decode(start!, second!, first!, end!)).rejects.toThrow("checksum at offset 12");
});

test("a truncated file is reported with its size", async () => {
  const file = await encode(header());
  for (const size of [
    FILE_HEADER,
    FILE_HEADER + 2,
    FILE_HEADER + FRAME_HEADER + 1,
    file.length - 1,
  ])
    await expect(decode(file.subarray(0, size))).rejects.toThrow(
      `FILE is truncated or damaged: it ends after ${size} bytes`,
    );
});

test("a frame that claims more than a gigabyte is not read into memory", async () => {
  const file = await encode(header());
  file.writeUInt32LE(2 ** 30 + 1, FILE_HEADER);
  await expect(decode(file)).rejects.toThrow("FILE is damaged at offset 12");
  file.writeUInt32LE(2 ** 30, FILE_HEADER);
  await expect(decode(file)).rejects.toThrow("is truncated");
});

test.each(["", "kubunbak", "a file of another program"])("%p is not a backup", (text) =>
  expect(decode(Buffer.from(text))).rejects.toBeInstanceOf(NotABackup),
);

test.each([1, 2, 3])("format %d is read", async (format) => {
  const [start, first] = await piecesOf(header());
  const head = Buffer.from(start!);
  head.writeUInt32LE(format, FORMAT_OFFSET);
  const body = first!.subarray(FRAME_HEADER);
  const checksum = hash("sha256", Buffer.concat([head, body]), "buffer");
  const end = [Buffer.alloc(4), hash("sha256", checksum, "buffer")];
  expect(await decode(head, first!.subarray(0, 4), checksum, body, ...end)).toEqual([header()]);
});

test("a newer format is refused", async () => {
  const file = await encode(header());
  file.writeUInt32LE(6, FORMAT_OFFSET);
  await expect(decode(file)).rejects.toThrow("newer version of kubun (format 6,");
});

test("a refused file is closed", async () => {
  const close = mock();
  async function* download(): AsyncGenerator<Uint8Array> {
    using _ = { [Symbol.dispose]: close };
    yield Buffer.alloc(100);
  }
  await expect(decodeArchive(download(), "FILE").next()).rejects.toThrow(NotABackup);
  expect(close).toHaveBeenCalled();
});

test("frames that are compressed at once do not share a buffer", async () => {
  const parts = [header(), ...Array.from({ length: 12 }, (_, i) => chunk(2 ** 20 + i, i))];
  expect(Bun.deepEquals(await decode(...(await piecesOf(...parts))), parts)).toBe(true);
});

const volumes = (length: number): IndexPart[] =>
  Array.from({ length }, (_, i) => ({ type: "volume", name: `pvc-${i}`.repeat(20) }));

/** Also returns the number of reads of the file's end. */
async function outlineOf(file: Buffer) {
  const tail = mock(async (length: number) => file.subarray(-length));
  return { ...(await readOutline(stream([file]), tail, "FILE")), reads: tail.mock.calls.length };
}

test.each([
  [0, 1],
  [2, 1],
  [1000, 2],
])("an index of %d volumes is found with %d reads of the file's end", async (length, reads) => {
  const index = volumes(length);
  const file = await encode(header(), chunk(3), ...index);
  expect<unknown>(await outlineOf(file)).toEqual({ header: header(), index, reads });
});

test("a damaged or missing index is not taken for an empty one", async () => {
  const file = await encode(header(), ...volumes(1));
  const changed = Buffer.from(file.with(-10, file.at(-10)! ^ 1));
  for (const damaged of [changed, file.subarray(0, -1)])
    await expect(outlineOf(damaged)).rejects.toThrow("its index does not match");
});

test("format 4 has no index", async () => {
  const parts = [header(), chunk(3)];
  const file = Buffer.concat(await Array.fromAsync(encodeArchive(stream(parts), 4)));
  expect(await decode(file)).toEqual(parts);
  expect<unknown>(await outlineOf(file)).toEqual({ header: header(), index: undefined, reads: 0 });
});

test("a file is closed once its header is read", async () => {
  const file = await encode(header());
  const close = mock();
  async function* download(): AsyncGenerator<Uint8Array> {
    using _ = { [Symbol.dispose]: close };
    yield file;
  }
  await readOutline(download(), async () => file, "FILE");
  expect(close).toHaveBeenCalled();
});
